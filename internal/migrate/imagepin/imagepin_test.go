package imagepin

import (
	"maps"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

const header = "apiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\nmetadata:\n  name: nodes\n"

func TestUnpinRestoresTheManifest(t *testing.T) {
	for _, original := range []string{
		header + "spec:\n  image: ssm:/company/ami\n  role: Node\n",
		header + "spec:\n  role: Node\n",
		header + "  annotations:\n    owner: shop\nspec:\n  image: ssm:/company/ami\n",
	} {
		pinned, err := Pin([]byte(original), "ami-1")
		if err == nil {
			pinned, err = Pin(pinned, "ami-2") // by the process after one that was killed
		}
		if err != nil || !strings.Contains(string(pinned), "  image: ami-1\n") {
			t.Fatalf("%v:\n%s", err, pinned)
		}
		if restored, err := Unpin(pinned); err != nil || string(restored) != original {
			t.Errorf("%v; got\n%s\nwant\n%s", err, restored, original)
		}
	}
}

func TestUnpinKeepsAnImageThatTheOperatorHasSetSince(t *testing.T) {
	pinned, err := Pin([]byte(header+"spec:\n  image: ssm:/old\n"), "ami-1")
	if err != nil {
		t.Fatal(err)
	}
	got, err := Unpin([]byte(strings.Replace(string(pinned), "ami-1", "ssm:/new", 1)))
	if want := header + "spec:\n  image: ssm:/new\n"; err != nil || string(got) != want {
		t.Errorf("%v; got\n%s", err, got)
	}
}

func TestOnlyImagesThatCanMoveArePinned(t *testing.T) {
	c, seen := &cluster.Cluster{Cloud: cluster.AWS}, &cloud.Observation{}
	for name, image := range map[string]string{"parameter": "ssm:/company/ami", "id": "ami-2", "default": ""} {
		c.Groups = append(c.Groups, cluster.Group{Name: name, Image: image})
		seen.Groups = append(seen.Groups, cloud.Group{Name: name, Template: cloud.Template{Image: "ami-1"}})
	}
	c.Groups = append(c.Groups, cluster.Group{Name: "not built yet", Image: "ssm:/company/ami"})
	if got := Images(c, seen); !maps.Equal(got, map[string]string{"parameter": "ami-1", "default": "ami-1"}) {
		t.Errorf("got %v", got)
	}
}
