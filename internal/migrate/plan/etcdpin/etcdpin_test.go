package etcdpin

import (
	"maps"
	"strings"
	"testing"
)

const config = `apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata:
  name: atlas.k8s.local
spec:
  etcdClusters:
  - name: main # the API's
  - name: events
    version: v3.5.21
  - name: cilium
`

func TestUnpinRemovesWhatPinHasAdded(t *testing.T) {
	for name, original := range map[string]string{
		"plain":                 config,
		"with other annotation": strings.Replace(config, "metadata:\n", "metadata:\n  annotations:\n    team: platform\n", 1),
	} {
		t.Run(name, func(t *testing.T) {
			pinned, err := Pin([]byte(original), map[string]string{"main": "3.6.11", "events": "3.6.11"})
			if err != nil {
				t.Fatal(err)
			}
			if pinned, err = Pin(pinned, map[string]string{"main": "3.6.12", "cilium": "3.6.6"}); err != nil {
				t.Fatal(err)
			}
			want := map[string]string{"main": "3.6.11", "events": "3.5.21", "cilium": "3.6.6"}
			if got, err := Versions(pinned); err != nil || !maps.Equal(got, want) {
				t.Errorf("got %v, %v; want %v", got, err, want)
			}
			if notice := Notice(pinned); !strings.Contains(notice, "(cilium, main)") {
				t.Errorf("the notice is %q", notice)
			}
			if got, err := Unpin(pinned); err != nil || string(got) != original || Notice(got) != "" {
				t.Errorf("got %v and\n%s\nwant\n%s", err, got, original)
			}
		})
	}
}
