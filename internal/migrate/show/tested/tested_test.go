package tested

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

const thisCode = "3f08552ed5cb"

var ordinary = Cluster{
	Cloud: "aws", Executor: "kops", FirstKops: "1.35", LastKops: "1.36", Kubernetes: "1.34", ControlPlane: "one", Workers: "2", AtOnce: "1",
	Networking: "cilium", Steps: "set-none scrub",
}

func with(change func(*Cluster)) Cluster {
	c := ordinary
	change(&c)
	return c
}

func pass(c Cluster) Result {
	return Result{Passed: "2027-01-04", Product: thisCode, Nodes: RealNodes, Cluster: c}
}

func onFakeNodes(r Result) Result {
	r.Nodes, r.Cluster.Networking = FakeNodes, ""
	return r
}

func onOtherCode(r Result) Result {
	r.Product = "c4c33a4eb2a4"
	return r
}

func failedSince(r Result) Result {
	r.FailedSince = "2027-01-05 0123abcd"
	return r
}

var (
	scenario = pass(ordinary)
	calico   = with(func(c *Cluster) { c.Networking = "calico" })
	internal = with(func(c *Cluster) { c.Balancer = "internal" })
	oldest   = with(func(c *Cluster) { c.Kubernetes = "1.31" })
	printed  = with(func(c *Cluster) { c.Commands = "printed" })
	several  = with(func(c *Cluster) { c.ControlPlane = "several" })
)

func TestTestedNamesWhatTheClosestTestLacks(t *testing.T) {
	hybridOnGCE := pass(with(func(c *Cluster) { c.Cloud, c.FirstKops = "gce", "1.36" }))
	printedCalico := pass(with(func(c *Cluster) { c.Commands, c.Networking, c.ControlPlane = "printed", "calico", "several" }))

	for name, tt := range map[string]struct {
		results Results
		cluster Cluster
		want    string // after "The closest test"
	}{
		"the same cluster":           {Results{scenario}, ordinary, ""},
		"a smaller cluster":          {Results{scenario}, with(func(c *Cluster) { c.Workers = "1" }), ""},
		"a row":                      {Results{onFakeNodes(scenario)}, ordinary, "does not cover real nodes or Cilium"},
		"a fake Cilium":              {Results{pass(with(func(c *Cluster) { c.Networking = "" }))}, ordinary, "does not cover Cilium"},
		"Cilium with ENI":            {Results{scenario}, with(func(c *Cluster) { c.Networking = "Cilium with ipam: eni" }), "does not cover Cilium with ipam: eni"},
		"Karpenter":                  {Results{scenario}, with(func(c *Cluster) { c.Karpenter = "yes" }), "does not cover Karpenter"},
		"printed commands":           {Results{scenario}, printed, "does not cover commands that you run yourself"},
		"only printed commands":      {Results{pass(printed)}, ordinary, "does not cover steps that Muster runs itself"},
		"an unknown kOps":            {Results{scenario}, with(func(c *Cluster) { c.FirstKops = "" }), "does not cover an unknown kOps version"},
		"a newer kOps":               {Results{scenario, hybridOnGCE}, with(func(c *Cluster) { c.FirstKops = "1.36" }), "does not cover kOps 1.36"},
		"an upgrade":                 {Results{scenario}, with(func(c *Cluster) { c.LastKops = "1.37" }), "does not cover a migration to kOps 1.37"},
		"an older Kubernetes":        {Results{scenario}, oldest, "does not cover Kubernetes 1.31"},
		"a test of that Kubernetes":  {Results{scenario, pass(oldest)}, oldest, ""},
		"a plan without the version": {Results{scenario}, with(func(c *Cluster) { c.Kubernetes = "" }), ""},
		"three nodes":                {Results{scenario}, several, "does not cover several control-plane nodes"},
		"a boothook":                 {Results{scenario}, with(func(c *Cluster) { c.Boothook = "preserve-hosts" }), "does not cover the step preserve-hosts"},
		"a large cluster": {
			Results{scenario}, with(func(c *Cluster) { c.Networking, c.Workers, c.AtOnce = "calico", "1000", "100" }),
			"does not cover Calico, more than 2 workers or replacing 100 workers at once",
		},
		"two tests do not add up": {
			Results{pass(calico), pass(internal)}, with(func(c *Cluster) { c.Networking, c.Balancer = "calico", "internal" }),
			"does not cover an internal load balancer",
		},
		"the control plane breaks a tie": {
			Results{scenario, pass(with(func(c *Cluster) { c.Networking, c.ControlPlane = "", "several" }))}, several, "does not cover Cilium",
		},
		"the executor counts most":    {Results{scenario, printedCalico}, printed, "does not cover Cilium or one control-plane node"},
		"a pass on other code":        {Results{onOtherCode(scenario)}, ordinary, "ran on an earlier commit"},
		"a gap and other code":        {Results{onOtherCode(scenario)}, calico, "does not cover Calico, and ran on an earlier commit"},
		"an equal test on this code":  {Results{onOtherCode(scenario), scenario}, ordinary, ""},
		"a failure of another's test": {Results{failedSince(pass(several)), scenario}, ordinary, ""},
	} {
		want := "Tested on an emulated cloud, never in a real account."
		if tt.want != "" {
			want += " The closest test " + tt.want + "."
		}

		if got, isTested := tt.results.Describe(tt.cluster, thisCode); got != want || !isTested {
			t.Errorf("%s: got %q, %t; want %q", name, got, isTested, want)
		}
	}
}

func TestABinaryThatDoesNotKnowItsCodeClaimsNoTestOfIt(t *testing.T) {
	if got, _ := (Results{scenario}).Describe(ordinary, ""); !strings.HasSuffix(got, "ran on an earlier commit.") {
		t.Errorf("got %q", got)
	}
}

func TestWhatHasNotPassedIsAWarning(t *testing.T) {
	const otherSteps, failed = "no test has passed with these steps on this cloud", "the closest test failed on 2027-01-05"
	neverPassed := failedSince(Result{Nodes: RealNodes, Cluster: printed})

	for name, tt := range map[string]struct {
		results Results
		cluster Cluster
		want    string
	}{
		"no result":                {nil, ordinary, otherSteps},
		"another cloud":            {Results{scenario}, with(func(c *Cluster) { c.Cloud = "gce" }), otherSteps},
		"Terraform":                {Results{scenario}, with(func(c *Cluster) { c.Executor = "terraform" }), otherSteps},
		"another order":            {Results{scenario}, with(func(c *Cluster) { c.Steps = "scrub set-none" }), otherSteps},
		"kOps 1.34":                {Results{scenario}, with(func(c *Cluster) { c.FirstKops = "1.34" }), "no test has passed with a cluster of kOps 1.34"},
		"the only test has failed": {Results{failedSince(scenario)}, ordinary, failed},
		"a distant test passes":    {Results{pass(several), failedSince(scenario)}, ordinary, failed},
		"an equal test passes":     {Results{scenario, failedSince(scenario)}, ordinary, failed},
		"a test has never passed":  {Results{scenario, neverPassed}, printed, failed},
	} {
		want := "Untested: " + tt.want + ". Muster has never run in a real account."
		if got, isTested := tt.results.Describe(tt.cluster, thisCode); got != want || isTested {
			t.Errorf("%s: got %q, %t; want %q", name, got, isTested, want)
		}
	}
}

func TestEachRecordedPassCoversItsOwnCluster(t *testing.T) {
	results, err := Parse(recorded)
	if err != nil || results.String() != recorded {
		t.Fatalf("results.tsv is not as command suite writes it: %v", err)
	}

	for _, r := range results {
		if !r.IsPassing() || r.Cluster == (Cluster{}) {
			continue
		}

		want := "never in a real account."
		if r.Nodes == FakeNodes {
			want = "does not cover real nodes."
		}
		if got, _ := (Results{r}).Describe(r.Cluster, r.Product); !strings.HasSuffix(got, want) {
			t.Errorf("%s: its cluster is told %q", r.Test, got)
		}
		if r.Nodes == FakeNodes && r.Cluster.Networking != "" {
			t.Errorf("%s names a networking provider, but none runs on fake nodes", r.Test)
		}
	}
}

func TestAClusterIsReadFromItsPlan(t *testing.T) {
	pl := plan.Plan{Problem: plan.Problem{
		Cloud: cluster.AWS, Via: plan.Terraform, PreviousKops: "1.34.3", ToKops: kops.Release137, Kubernetes: "1.33", MaxAway: 3,
		Networking: "cilium", VPCPodNetwork: "Cilium with ipam: eni", InternalBalancer: true, Karpenter: true,
		Groups: []plan.Group{
			{Role: cluster.RoleControlPlane, Live: map[string]int{"gossip": 1}},
			{Role: cluster.RoleNode, Live: map[string]int{"gossip": 30}},
		},
	}}
	for _, id := range []plan.StepID{plan.StepSetNone, plan.StepPreserveHosts, plan.StepScrub} {
		pl.Steps = append(pl.Steps, plan.Planned{ID: id})
	}

	want := Cluster{
		Cloud: "aws", Executor: "terraform", FirstKops: "1.34", LastKops: "1.37", ControlPlane: "one", Workers: "30", AtOnce: "3", Karpenter: "yes",
		Kubernetes: "1.33", Networking: "Cilium with ipam: eni", Balancer: "internal", Boothook: "preserve-hosts", Steps: "set-none scrub",
	}
	if got := ClusterOf(pl, false); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}

	want.Commands, want.AtOnce = "printed", "1" // kops rolling-update knows no --max-away
	if got := ClusterOf(pl, true); got != want {
		t.Errorf("with printed commands, got %+v, want %+v", got, want)
	}
}

func TestAPatchWithoutATestIsNamed(t *testing.T) {
	for _, tt := range []struct{ previous, migrating, want string }{
		{"1.35.1", "1.36.99", "Untested: Muster does not know kOps 1.36.99,"},
		{"1.36.99", "", "Untested: Muster does not know kOps 1.36.99,"},
		{"1.34.99", "", "Untested: Muster does not know kOps 1.34.99, and assumes that it works as 1.34.3 does."},
		{"1.35.1", "1.36.1", "Untested: no test has migrated with kOps 1.36.1."},
	} {
		text, isTested := Describe(plan.Plan{Problem: plan.Problem{PreviousKops: tt.previous, OtherPatch: tt.migrating}}, false)
		if isTested || !strings.HasPrefix(text, tt.want) {
			t.Errorf("%+v: got %q", tt, text)
		}
	}

	for _, p := range []plan.Problem{{PreviousKops: "1.35.2"}, {PreviousKops: "1.35", OtherPatch: "1.36.2"}, {ToKops: kops.Release137}} {
		if why := describeUntestedKops(p); why != "" {
			t.Errorf("from %q with %s: %s", p.PreviousKops, p.MigratingKops(), why)
		}
	}
}
