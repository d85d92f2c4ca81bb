package tested

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

var ordinary = Cluster{Cloud: "aws", Executor: "kops", FirstKops: "1.35", LastKops: "1.36", ControlPlane: "one", Networking: "cilium", Steps: "set-none scrub"}

func with(change func(*Cluster)) Cluster {
	c := ordinary
	change(&c)
	return c
}

func pass(nodes string, c Cluster) Result {
	return Result{Passed: "2027-01-04", Nodes: nodes, Cluster: c}
}

func TestOnlyWhatHasPassedIsCalledTested(t *testing.T) {
	const untested = "Untested: no test has passed with these steps on this cloud."
	var (
		row      = pass(FakeNodes, ordinary)
		failed   = Result{Passed: "2027-01-04", FailedSince: "2027-01-05 0123abcd", Nodes: FakeNodes, Cluster: ordinary}
		calico   = with(func(c *Cluster) { c.Networking = "calico" })
		internal = with(func(c *Cluster) { c.Balancer = "internal" })
		both     = with(func(c *Cluster) { c.Networking, c.Balancer = "calico", "internal" })
	)
	for name, tt := range map[string]struct {
		results Results
		cluster Cluster
		want    string // the end of the sentence
	}{
		"a row":                      {Results{row}, ordinary, "Tested on an emulation of this cloud with the real kOps, on fake nodes."},
		"a scenario":                 {Results{pass(RealNodes, ordinary)}, ordinary, "on real nodes."},
		"both":                       {Results{pass(RealNodes, ordinary), row}, ordinary, "on fake and real nodes."},
		"a scenario is less like it": {Results{pass(RealNodes, calico), row}, ordinary, "on fake nodes."},
		"no result":                  {nil, ordinary, untested},
		"a failure since the pass":   {Results{failed}, ordinary, untested},
		"another cloud":              {Results{row}, with(func(c *Cluster) { c.Cloud = "gce" }), untested},
		"Terraform":                  {Results{row}, with(func(c *Cluster) { c.Executor = "terraform" }), untested},
		"another order":              {Results{row}, with(func(c *Cluster) { c.Steps = "scrub set-none" }), untested},
		"an older kOps":              {Results{row}, with(func(c *Cluster) { c.FirstKops = "1.34" }), "on fake nodes, but not with kOps 1.34."},
		"an unknown kOps":            {Results{row}, with(func(c *Cluster) { c.FirstKops = "" }), "but not with an unknown kOps version."},
		"a newer kOps":               {Results{row}, with(func(c *Cluster) { c.LastKops = "1.37" }), "but not with a migration to kOps 1.37."},
		"three nodes":                {Results{row}, with(func(c *Cluster) { c.ControlPlane = "several" }), "but not with several control-plane nodes."},
		"a boothook":                 {Results{row}, with(func(c *Cluster) { c.Boothook = "preserve-hosts" }), "but not with the step preserve-hosts."},
		"two traits":                 {Results{row}, both, "but not with the networking provider calico or an internal load balancer."},
		"two tests do not add up":    {Results{pass(FakeNodes, calico), pass(RealNodes, internal)}, both, "on fake nodes, but not with an internal load balancer."},
	} {
		if got, isTested := tt.results.Describe(tt.cluster); !strings.HasSuffix(got, tt.want) || isTested != (tt.want != untested) {
			t.Errorf("%s: got %q, %t; want it to end with %q", name, got, isTested, tt.want)
		}
	}
}

func TestRemovingARowsPassChangesWhatItsClusterIsTold(t *testing.T) {
	results, err := Parse(recorded)
	if err != nil || results.String() != recorded {
		t.Fatalf("results.tsv is not as command suite writes it: %v", err)
	}
	for _, r := range results {
		if r.Nodes != FakeNodes || !r.IsPassing() {
			continue
		}
		sentence, _ := results.Describe(r.Cluster)
		if without, _ := results.Without(r.Test).Describe(r.Cluster); without == sentence || strings.Contains(sentence, "but not") {
			t.Errorf("%s: with its pass %q, and without it %q", r.Test, sentence, without)
		}
	}
}

func TestAClusterIsReadFromItsPlan(t *testing.T) {
	pl := plan.Plan{Problem: plan.Problem{
		Cloud: cluster.AWS, Via: plan.Terraform, PreviousKops: "1.34.3", ToKops: kops.Release137, Networking: "calico", InternalBalancer: true,
		Groups: []plan.Group{
			{Role: cluster.RoleControlPlane, Live: map[string]int{"gossip": 1}},
			{Role: cluster.RoleNode, Live: map[string]int{"gossip": 2}},
		},
	}}
	for _, id := range []plan.StepID{plan.StepSetNone, plan.StepPreserveHosts, plan.StepScrub} {
		pl.Steps = append(pl.Steps, plan.Planned{ID: id})
	}
	want := Cluster{"aws", "terraform", "1.34", "1.37", "one", "calico", "internal", "preserve-hosts", "set-none scrub"}
	if got := ClusterOf(pl); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
