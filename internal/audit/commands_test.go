package audit

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
)

func TestCommandsAreCompletedForTheReadersShell(t *testing.T) {
	const update = "apply it: kops update cluster --name a.k8s.local --yes && kops rolling-update cluster --name a.k8s.local --yes"
	for name, tt := range map[string]struct {
		commands   Commands
		text, want string
	}{
		"the kops in PATH": {Commands{Kops: "kops"}, update, update},
		"no such kOps":     {Commands{}, update, strings.ReplaceAll(update, "kops ", "kops-1.35.2 ")},
		"a path and a store": {
			Commands{Kops: "/my cache/$kops", State: "s3://b"}, "edit it: kops edit instancegroup nodes --name a.k8s.local. Then wait",
			"edit it: '/my cache/$kops' edit instancegroup nodes --name a.k8s.local --state s3://b. Then wait",
		},
		"another release": {Commands{Kops: "/k", State: "s3://b"}, "run: kops-1.36 update cluster --name a.k8s.local", "run: kops-1.36 update cluster --name a.k8s.local --state s3://b"},
		"a mention":       {Commands{Kops: "/k", State: "s3://b"}, "do not run kops update cluster", "do not run kops update cluster"},
		"kubectl":         {Commands{Kubeconfig: "k", Context: "a $1"}, "run: kubectl -n shop edit pdb db", "run: kubectl --kubeconfig k --context 'a $1' -n shop edit pdb db"},
		"muster":          {Commands{State: "s3://b"}, "run: muster migrate a.k8s.local --via terraform", "run: muster migrate a.k8s.local --state s3://b --via terraform"},
	} {
		in := Input{Spec: &cluster.Cluster{Name: "a.k8s.local", Cloud: cluster.AWS}, Version: "1.35.2", Commands: &tt.commands}
		if got := in.CompleteCommands(tt.text); got != tt.want {
			t.Errorf("%s: got\n%s\nwant\n%s", name, got, tt.want)
		}
	}
}

func TestNoFixAppliesNoneThatIsOnlySet(t *testing.T) {
	in := Input{
		Spec:    &cluster.Cluster{Name: "a.k8s.local", Cloud: cluster.AWS, DNSType: cluster.DNSNone, Groups: []cluster.Group{{Name: "cp", Role: cluster.RoleControlPlane}}},
		Version: "1.35.2", Store: &Store{NodeConfigs: map[string]NodeConfig{"cp": {Gossip: true}}}, Commands: &Commands{Kops: "/k"},
	}
	want := "run: /k edit cluster --name a.k8s.local --set spec.topology.dns.type=Private && /k update cluster --name a.k8s.local --yes"
	if got := in.CompleteCommands("run: kops update cluster --name a.k8s.local --yes"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if lines := Run(in, nil).VerdictLines(); len(lines) != 2 || !strings.Contains(lines[1], "Do not run kops update") {
		t.Errorf("the verdict has no warning: %q", lines)
	}
}
