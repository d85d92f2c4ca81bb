package audit

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
)

func TestARefusalIsAboutTheResourceThatKopsMeans(t *testing.T) {
	in := healthy()
	spec, err := cluster.ParseKopsSpec([]byte("kind: Cluster\nspec: {cloudProvider: aws, sshAccess: [x]}\n" +
		"---\nkind: InstanceGroup\nmetadata: {name: big}\nspec: {machineType: m9.huge}\n---\nkind: InstanceGroup\nmetadata: {name: small}\nspec: {machineType: t3.small}\n"))
	if err != nil {
		t.Fatal(err)
	}
	in.Manifest.Spec = spec
	for refusal, want := range map[string][2]string{
		`spec.machineType: Invalid value: "m9.huge": machine type specified is invalid`: {"big", "kops edit instancegroup big"},
		`InstanceGroup "small" refers to a subnet that is missing`:                      {"small", "kops edit instancegroup small"},
		`spec.sshAccess[0]: Invalid value: "x": Could not be parsed as a CIDR`:          {name, "kops edit cluster"},
		`Subnet/a.atlas.k8s.local: Subnet.CIDR: field is immutable`:                     {"Subnet/a.atlas.k8s.local", ""},
		`panic: runtime error`: {name, ""},
	} {
		subject, next := in.describeRefusal(Previews{Refusal: refusal})
		if subject != want[0] || !strings.Contains(next, want[1]) || want[1] == "" && strings.Contains(next, "kops edit") {
			t.Errorf("%s: got %s and %q, want %q", refusal, subject, next, want)
		}
	}
}

func TestARefusedDowngradeNamesTheKopsThatIsNeeded(t *testing.T) {
	in := healthy()
	in.Version = "1.36.3"

	_, next := in.describeRefusal(Previews{KopsVersion: "1.36.2", Refusal: "kops version older than last used to update the cluster"})
	if !strings.Contains(next, "kOps 1.36.3") || !strings.Contains(next, "--download-kops") {
		t.Errorf("the advice is %q", next)
	}
}
