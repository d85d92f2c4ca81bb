package imagepin

import (
	"maps"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

const header = "apiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\nmetadata:\n  name: nodes\n"

// flatcarPin has the owner and the form of name in v1.36.2:docs/operations/images.md.
const flatcarPin = "075585003325/Flatcar-stable-4459.2.1-hvm"

func TestUnpinRestoresTheManifest(t *testing.T) {
	for _, original := range []string{
		header + "spec:\n  image: ssm:/company/ami\n  role: Node\n",
		header + "spec:\n  role: Node\n",
		header + "  annotations:\n    owner: shop\nspec:\n  image: ssm:/company/ami\n",
	} {
		for _, pin := range []string{"ami-1", flatcarPin} {
			pinned, err := Pin([]byte(original), pin)
			if err == nil {
				pinned, err = Pin(pinned, "ami-2") // by the process after one that was killed
			}
			if err != nil || !strings.Contains(string(pinned), "  image: "+pin+"\n") {
				t.Fatalf("%v:\n%s", err, pinned)
			}
			if restored, err := Unpin(pinned); err != nil || string(restored) != original {
				t.Errorf("%v; got\n%s\nwant\n%s", err, restored, original)
			}
		}
	}
}

func TestUnpinKeepsAnImageThatTheOperatorHasSetSince(t *testing.T) {
	for _, pin := range []string{"ami-1", flatcarPin} {
		for _, image := range []string{"ssm:/new", "ami-2", "075585003325/Flatcar-stable-4459.2.2-hvm"} {
			pinned, err := Pin([]byte(header+"spec:\n  image: ssm:/old\n"), pin)
			if err != nil {
				t.Fatal(err)
			}
			got, err := Unpin([]byte(strings.Replace(string(pinned), "  image: "+pin, "  image: "+image, 1)))
			if want := header + "spec:\n  image: " + image + "\n"; err != nil || string(got) != want {
				t.Errorf("%s in place of %s: %v; got\n%s", image, pin, err, got)
			}
		}
	}
}

func TestUnpinUndoesThePinOfRelease02d3878(t *testing.T) {
	for image, want := range map[string]string{"ami-1": "ssm:/old", "ssm:/new": "ssm:/new"} {
		got, err := Unpin([]byte(header + "  annotations:\n    muster.dev/pinned-image: ssm:/old\nspec:\n  image: " + image + "\n"))
		if err != nil || string(got) != header+"spec:\n  image: "+want+"\n" {
			t.Errorf("%s: %v; got\n%s", image, err, got)
		}
	}
}

func TestAPinChangesNothingButTheAMI(t *testing.T) {
	const owner, name, pattern = "075585003325", "Flatcar-stable-4459.2.1-hvm", "flatcar/Flatcar-stable-*-hvm"
	flatcar := cloud.Image{Owner: owner, Name: name}
	for what, tt := range map[string]struct {
		group cluster.Group
		ami   cloud.Image
		want  string
	}{
		"a pattern":                       {cluster.Group{Image: pattern}, flatcar, flatcarPin},
		"a parameter":                     {cluster.Group{Image: "ssm:/company/FLATCAR"}, flatcar, flatcarPin},
		"only the AMI's name has Flatcar": {cluster.Group{Image: "ssm:/company/ami"}, flatcar, "ami-1"},
		"only the spec has Flatcar":       {cluster.Group{Image: "ssm:/company/flatcar"}, cloud.Image{Owner: owner, Name: "base-7"}, ""},
		"the AMI was not read":            {cluster.Group{Image: pattern}, cloud.Image{}, ""},
		"the AMI is deprecated":           {cluster.Group{Image: pattern}, cloud.Image{Owner: owner, Name: name, Unlisted: true}, ""},
		"the AMI is disabled":             {cluster.Group{Image: pattern}, cloud.Image{Owner: owner, Name: name, Unusable: "is in state disabled"}, ""},
		"Karpenter has taken over":        {cluster.Group{Image: "ssm:/company/ami", Karpenter: true}, cloud.Image{}, ""},
	} {
		seen := &cloud.Observation{Groups: []cloud.Group{{Template: cloud.Template{Image: "ami-1"}}}, Images: map[string]cloud.Image{"ami-1": tt.ami}}
		if got, pinned := Images(&cluster.Cluster{Cloud: cluster.AWS, Groups: []cluster.Group{tt.group}}, seen)[""]; got != tt.want || pinned != (tt.want != "") {
			t.Errorf("%s: got %q, want %q", what, got, tt.want)
		}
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
