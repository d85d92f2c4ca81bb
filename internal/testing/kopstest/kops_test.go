package kopstest

import (
	"io"
	"strings"
	"testing"
)

func TestWhatKopsDoesNotKnowIsAnError(t *testing.T) {
	for line, want := range map[string]string{
		"toolbox dump": `unknown command`,
		"update cluster --name a.k8s.local --instance-group-roles=worker --yes": `invalid instance group role "worker"`,
		"update cluster --name a.k8s.local --roles=node --yes":                  "not defined: -roles",
	} {
		err := Kops{Version: Version}.Run(t.Context(), strings.Fields(line), io.Discard)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("kops %s: %v; want %q", line, err, want)
		}
	}
}
