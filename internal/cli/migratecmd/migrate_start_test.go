package migratecmd

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/audit/describe"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/verdict"
)

func TestMigrateAsksOnceMoreWhereTheRealKopsHasNotRun(t *testing.T) {
	for _, tt := range []struct {
		cloud        cluster.Cloud
		via          plan.Executor
		answer       string
		asks, agreed bool
	}{
		{cluster.AWS, plan.Terraform, "", false, true},
		{cluster.Azure, plan.Kops, "", false, true},
		{cluster.Azure, plan.Terraform, "yes\n", true, true},
		{cluster.Azure, plan.Terraform, "no\n", true, false},
		{cluster.GCE, plan.Terraform, "", true, false},
	} {
		var screen strings.Builder
		m := migration{s: console.Streams{In: strings.NewReader(tt.answer), Out: &screen, Err: &screen}}
		agreed, err := m.askDespiteUntestedCloud(t.Context(), plan.Problem{Cloud: tt.cloud, Via: tt.via})
		if asks := strings.Contains(screen.String(), "has never run with the real kOps"); err != nil || asks != tt.asks || agreed != tt.agreed {
			t.Errorf("%+v: agreed %v, %v, after %q", tt, agreed, err, &screen)
		}
	}
}

func TestTheCommandAfterABlockerHasTheReleaseThatItsFixAsksFor(t *testing.T) {
	for _, tt := range []struct {
		flag, blocker string
		instead       kops.Release
		want          string
	}{
		{"--to-kops=1.37", "MU700", kops.Release136, "--max-away 2"},
		{"--to-kops=1.36", "MU700", kops.Release137, "--to-kops 1.37 --max-away 2"},
		{"--to-kops=1.37", "MU701", kops.Release136, "--to-kops 1.37 --max-away 2"}, // its fix is not the planner's
	} {
		m, _ := parsedMigration(t, tt.flag, "--max-away=2")
		err := m.refuse(verdict.Verdict{Blockers: []audit.Finding{{ID: tt.blocker}}, Problem: plan.Problem{KopsInstead: tt.instead}})
		if err == nil || !strings.HasSuffix(err.Error(), "muster migrate lyra.k8s.local "+tt.want) {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}

func TestAKubeconfigThatCannotDrainIsNotReady(t *testing.T) {
	denied, seen := "to drain nodes: patch on nodes", &observe.Cluster{Spec: new(cluster.Cluster)}
	m, said := parsedMigration(t, "--dry-run", "--kops=./new", "--kops-before=./old")
	if m.endDryRun(seen, plan.File{}, denied, nil); !strings.HasPrefix(said.String(), "Not ready: the kubeconfig's user lacks permissions") {
		t.Errorf("the dry run ends with %q", said)
	}
	said.Reset()
	if m.endDryRun(seen, plan.File{}, "", nil); !strings.HasPrefix(said.String(), "Ready.") || !strings.Contains(said.String(), "--kops ./new --kops-before ./old") {
		t.Errorf("with an admin's kubeconfig, the dry run ends with %q", said)
	}
}

func TestADryRunOffersOnlyATrialThatCanBeMade(t *testing.T) {
	for _, tt := range []struct {
		name    string
		spec    cluster.Cluster
		gossips bool
		want    bool
	}{
		{"gossip on AWS", cluster.Cluster{Cloud: cluster.AWS}, true, true},
		{"hybrid", cluster.Cluster{Cloud: cluster.AWS}, false, true},
		{"None is only in the spec", cluster.Cluster{Cloud: cluster.AWS, DNSType: cluster.DNSNone}, true, true},
		{"None is partly applied", cluster.Cluster{Cloud: cluster.AWS, DNSType: cluster.DNSNone}, false, false},
		{"a copy", cluster.Cluster{Cloud: cluster.AWS, Name: "trial-7d1aad0d.k8s.local"}, true, false},
		{"another cloud", cluster.Cluster{Cloud: cluster.GCE}, true, false},
	} {
		m, said := parsedMigration(t, "--dry-run")
		m.endDryRun(&observe.Cluster{Spec: &tt.spec, Configs: map[string]describe.NodeConfig{"nodes": {Gossip: tt.gossips}}}, plan.File{}, "", nil)

		if got := strings.Contains(said.String(), "muster trial lyra.k8s.local > trial.yaml"); got != tt.want || !strings.HasSuffix(said.String(), " --yes\n") {
			t.Errorf("%s: without a terminal, the dry run ends with %q", tt.name, said)
		}
	}
}

func TestABlockedDryRunAdvisesAnotherDryRun(t *testing.T) {
	m, _ := parsedMigration(t, "--dry-run")
	if err := m.refuse(verdict.Verdict{Blockers: make([]audit.Finding, 1)}); !strings.HasSuffix(err.Error(), "muster migrate lyra.k8s.local --dry-run") {
		t.Error(err)
	}
}
