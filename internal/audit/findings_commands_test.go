package audit

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

func TestCommandsWorkOnTheReadersMachine(t *testing.T) {
	for want, reader := range map[string]shell.Target{
		"kops update cluster --name a.k8s.local --yes":                             {KopsBinary: "kops"},
		"kops-1.35.2 update cluster --name a.k8s.local --yes":                      {},
		"'/my cache/$kops' update cluster --name a.k8s.local --state s3://b --yes": {KopsBinary: "/my cache/$kops", State: "s3://b"},
	} {
		in := Input{Spec: &cluster.Cluster{Name: "a.k8s.local", Cloud: cluster.AWS}, Version: "1.35.2", Reader: &reader}
		if got := in.update().String(); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
}

func TestTheNameOfABudgetStaysOneArgument(t *testing.T) {
	in := Input{Spec: &cluster.Cluster{Name: "a.k8s.local", Cloud: cluster.AWS}, Reader: &shell.Target{Context: "prod"}}
	in.Inspection.Run.Budgets = []Budget{{Namespace: "shop", Name: "web;touch $(MARK)", Current: true}}
	finding, _ := lists.Find(Run(in, nil).Findings, func(f Finding) bool { return f.ID == "MU710" })
	const object = " 'pdb/web;touch $(MARK)'"
	if !strings.Contains(finding.Next, "kubectl --context prod -n shop edit"+object) || strings.Count(finding.Next, "MARK") != strings.Count(finding.Next, object) {
		t.Errorf("got %s", finding.Next)
	}
}

func TestNoFixAppliesNoneThatIsOnlySet(t *testing.T) {
	in := Input{
		Spec:    &cluster.Cluster{Name: "a.k8s.local", Cloud: cluster.AWS, DNSType: cluster.DNSNone, Groups: []cluster.Group{{Name: "cp", Role: cluster.RoleControlPlane}}},
		Version: "1.35.2", Store: &Store{NodeConfigs: map[string]NodeConfig{"cp": {Gossip: true}}}, Reader: &shell.Target{KopsBinary: "/k"},
	}
	want := "/k edit cluster --name a.k8s.local --set spec.topology.dns.type=Private && /k update cluster --name a.k8s.local --yes"
	if got := in.update().String(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if lines := Run(in, nil).VerdictLines(); len(lines) != 2 || !strings.Contains(lines[1], "Do not run kops update") {
		t.Errorf("the verdict has no warning: %q", lines)
	}
}
