package problem

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloudinit"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/show/explain"
)

const debian11 = "136693071363/debian-11-amd64-20250703-2162"

// imageSpec is a gossip cluster on AWS whose instance groups have an image.
func imageSpec(image string) *cluster.Cluster {
	return &cluster.Cluster{
		Name: "a.k8s.local", Cloud: cluster.AWS, API: cluster.API{LoadBalancer: &cluster.LoadBalancer{Class: cluster.LoadBalancerNetwork}},
		Groups: []cluster.Group{
			{Name: "cp", Role: cluster.RoleControlPlane, MinSize: 3, Image: image},
			{Name: "blue", Role: cluster.RoleNode, MinSize: 2, Image: image},
			{Name: "stock", Role: cluster.RoleNode, MinSize: 2},
		},
	}
}

func planForImage(t *testing.T, image string, r kops.Release, a plan.Options) plan.Plan {
	t.Helper()
	p := FromSpec(imageSpec(image), r, a)
	return mustPlan(t, &p)
}

func TestTheHostsBlockIsPreservedWithoutReplacingANodeTwice(t *testing.T) {
	for _, tt := range []struct {
		release kops.Release
		ask     plan.Options
		groups  string
	}{
		{kops.Release135, plan.Options{}, "cp blue"},
		{kops.Release135, plan.Options{Via: plan.Terraform}, "cp blue"},
		{kops.Release135, plan.Options{To: cluster.Hybrid}, "blue"},
		{kops.Release135, plan.Options{Endpoints: plan.Addresses}, "cp"},
		{kops.Release136, plan.Options{}, "cp blue"}, // from hybrid
		{kops.Release136, plan.Options{To: cluster.Hybrid}, ""},
		{kops.Release135, plan.Options{Via: plan.Lab}, ""},
	} {
		t.Run(fmt.Sprint(tt.release, tt.ask.To, tt.ask.Via, tt.ask.Endpoints), func(t *testing.T) {
			pl, plain := planForImage(t, debian11, tt.release, tt.ask), planForImage(t, "", tt.release, tt.ask)
			if got := strings.Join(pl.Problem.PreserveHosts, " "); got != tt.groups {
				t.Errorf("preserved in %q; want %q", got, tt.groups)
			}
			steps := plan.IDs(pl.Steps)
			at, update := slices.Index(steps, plan.StepPreserveHosts), slices.IndexFunc(steps, func(id plan.StepID) bool { return strings.HasPrefix(string(id), "update-") })
			if (at >= 0) != (tt.groups != "") || at > update {
				t.Errorf("steps: %v", steps)
			}
			others := slices.DeleteFunc(steps, func(id plan.StepID) bool { return id == plan.StepPreserveHosts })
			if !slices.Equal(others, plan.IDs(plain.Steps)) || pl.Replaced != plain.Replaced {
				t.Errorf("%v replaces %+v; want %v, %+v", others, pl.Replaced, plan.IDs(plain.Steps), plain.Replaced)
			}
			checkRollbacksRemoveTheBoothook(t, pl, plain, at)
		})
	}
}

// checkRollbacksRemoveTheBoothook checks the rollbacks from the step at an index on, against those of the plan without it.
func checkRollbacksRemoveTheBoothook(t *testing.T, pl, plain plan.Plan, at int) {
	t.Helper()
	for i := at; at > 0 && i < len(pl.Rollbacks); i++ {
		back := pl.Rollbacks[i]
		if (back.WhyImpossible == "") != (plain.Rollbacks[i-1].WhyImpossible == "") {
			t.Errorf("rollback after step %d: %q; without the boothook: %q", back.After, back.WhyImpossible, plain.Rollbacks[i-1].WhyImpossible)
		}
		remove := slices.Index(back.Steps, plan.StepUnpreserveHosts)
		restore := slices.IndexFunc(back.Steps, func(id plan.StepID) bool { return strings.HasPrefix(string(id), "restore-") })
		if back.WhyImpossible == "" && (remove < 0 || restore >= 0 && restore < remove) {
			t.Errorf("rollback after step %d: %v", back.After, back.Steps)
		}
	}
}

func TestCounterexamplesTellARebootFromAFirstBoot(t *testing.T) {
	pl := planForImage(t, debian11, kops.Release135, plan.Options{})
	for order, want := range map[string]string{
		"without preserve-hosts":            "reboots: cloud-init rewrites /etc/hosts",
		"reconcile twice":                   "the autoscaler adds a worker with gossip: its IAM role lacks permissions",
		"remove-policy before roll-workers": "reboots: its IAM role no longer allows listing instances, so protokube does not start -> its /etc/hosts is never updated again",
	} {
		got, err := plan.WhyNot(t.Context(), pl, order)
		if text := explain.Proposal(got); err != nil || !strings.Contains(text, want) {
			t.Errorf("%s: %v; want %q in:\n%s", order, err, want, text)
		}
	}
}

// A run without the boothook was ended after its canary, and the cluster is planned again.
func TestTemplatesWithoutTheBoothookAreUpdatedAgainBeforeTheRoll(t *testing.T) {
	p := new(FromSpec(imageSpec(""), kops.Release135, plan.Options{To: cluster.Hybrid}))
	s := &p.Starts[0].State
	s.WorkerTemplates, s.RunningWorkers, s.NLBServesKopsController = plan.ClassSet(plan.Hybrid), plan.ClassSet(plan.Gossip, plan.Hybrid), true
	builder{Problem: p}.observeHosts(imageSpec(debian11), &cloud.Observation{Groups: []cloud.Group{{Name: "blue", Template: cloud.Template{Boot: &cloud.BootConfig{}}}}}, plan.Options{})
	steps := plan.IDs(mustPlan(t, p).Steps)
	update := slices.IndexFunc(steps, func(id plan.StepID) bool { return id.Updates() != "" })
	if at := slices.Index(steps, plan.StepPreserveHosts); at < 0 || at > update || update > slices.Index(steps, plan.StepRollWorkers) {
		t.Errorf("steps: %v", steps)
	}
}

func TestAnUnknownImageIsAStatedRiskThatNodesSettle(t *testing.T) {
	if risks := planForImage(t, "", kops.Release135, plan.Options{}).Certificate.Risks; len(risks) > 0 {
		t.Errorf("with a stock image: %q", risks)
	}
	pl := planForImage(t, "ami-0123", kops.Release135, plan.Options{To: cluster.Hybrid})
	if text := explain.Plan(plan.NewFile(pl, nil)); !strings.Contains(text, "\nRISKS\n- cloud-init is assumed not to rewrite /etc/hosts in blue;") {
		t.Errorf("no risk in:\n%s", text)
	}
	for _, tt := range []struct {
		group                string
		node                 cloudinit.Evidence
		unprotected, unknown int
	}{
		{"blue", cloudinit.Evidence{}, 0, 1},
		{"blue", cloudinit.Evidence{Hosts: cloudinit.Kept}, 0, 0},
		{"blue", cloudinit.Evidence{Hosts: cloudinit.Rewritten}, 1, 0},
		{"blue", cloudinit.Evidence{Source: "forbidden", RunsBoothooks: true}, 1, 0},
		{"stock", cloudinit.Evidence{Hosts: cloudinit.Rewritten}, 1, 1},
		{"stock", cloudinit.Evidence{Source: "forbidden", RunsBoothooks: true}, 0, 1},
		{"cp", cloudinit.Evidence{Hosts: cloudinit.Rewritten}, 0, 1}, // it still gossips in hybrid mode
	} {
		unprotected, unknown := CheckHosts(pl.Problem, imageSpec("ami-0123"), map[string]cloudinit.Evidence{tt.group: tt.node})
		if len(unprotected) != tt.unprotected || len(unknown) != tt.unknown {
			t.Errorf("%+v: unprotected %q, unknown %q", tt, unprotected, unknown)
		}
	}
}

func TestAPlanOfAnEarlierReleaseIsCheckedByTheImage(t *testing.T) {
	p := FromSpec(imageSpec(debian11), kops.Release135, plan.Options{})
	p.PreserveHosts = nil
	if unprotected, _ := CheckHosts(p, imageSpec(debian11), nil); len(unprotected) != 2 {
		t.Errorf("unprotected: %q; want cp and blue", unprotected)
	}
}

func TestALaterObservationKeepsThePlansChoiceOfGroups(t *testing.T) {
	kept := cloudinit.Evidence{Hosts: cloudinit.Kept}
	p := FromSpec(imageSpec(debian11), kops.Release135, plan.Options{Nodes: map[string]cloudinit.Evidence{"cp": kept, "blue": kept}})
	if later := FromSpec(imageSpec(debian11), kops.Release135, p.Options()); len(p.PreserveHosts) > 0 || later.Starts[0].State != p.Starts[0].State {
		t.Errorf("preserved in %q; later %+v", p.PreserveHosts, later.Starts[0].State)
	}
}

func TestTheHostsBlockIsPreservedWhereKopsUpdatesAllRolesAtOnce(t *testing.T) {
	for _, on := range []cluster.Cloud{cluster.Hetzner, cluster.DigitalOcean, cluster.GCE, cluster.OpenStack} {
		t.Run(string(on), func(t *testing.T) {
			c := imageSpec("ubuntu-24.04")
			c.Cloud, c.API.LoadBalancer.Class = on, ""
			p := FromSpec(c, kops.Release135, plan.Options{Nodes: map[string]cloudinit.Evidence{"blue": {Hosts: cloudinit.Rewritten}}})
			without := FromSpec(c, kops.Release135, plan.Options{})
			pl, plain := mustPlan(t, &p), mustPlan(t, &without)
			at := slices.Index(plan.IDs(pl.Steps), plan.StepPreserveHosts)
			if at < 0 || len(pl.Steps) != len(plain.Steps)+1 || pl.Replaced != plain.Replaced {
				t.Errorf("%v replaces %+v; without the boothook %v replaces %+v", plan.IDs(pl.Steps), pl.Replaced, plan.IDs(plain.Steps), plain.Replaced)
			}
			checkRollbacksRemoveTheBoothook(t, pl, plain, at)
		})
	}
}
