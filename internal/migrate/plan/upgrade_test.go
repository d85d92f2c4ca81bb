package plan

import (
	"regexp"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
)

// migrated returns the problem of upgrading a cluster that has left gossip.
func migrated(via Executor, controlPlane, workers int) *Problem {
	p := direct(withVia(Gossiping(controlPlane, workers), via))
	p.From, p.Upgrade = cluster.None, true
	p.Starts = []Start{{State: State{
		SpecDNSNone: true, NLBExists: true, NLBServesAPI: true, NLBServesKopsController: true,
		ControlPlane: ControlPlaneNodes{GossipKnown: uint8(controlPlane)}, WorkerTemplates: ClassSet(Previous), RunningWorkers: ClassSet(Previous),
	}}}
	for i, g := range p.Groups {
		p.Groups[i].Live = map[string]int{p.NameOf(Previous): g.Size()}
	}
	return p
}

func TestAnUpgradeReplacesEachNodeOnceAndCanBeRolledBackUntilItsLastStep(t *testing.T) {
	for via, want := range map[Executor]string{
		Kops:      "prove update-control-plane canary roll-workers roll-control-plane scrub",
		Terraform: "prove update-workers canary roll-workers update-control-plane roll-control-plane scrub",
	} {
		t.Run(string(via), func(t *testing.T) {
			pl := MustPlan(t, migrated(via, 3, 6))
			if got := strings.Join(StepNames(pl), " "); got != want || pl.Replaced.Total != 9 {
				t.Errorf("%d nodes are replaced by\n%s\nwant 9 by\n%s", pl.Replaced.Total, got, want)
			}

			f := NewFile(pl, nil)
			if h := f.Headline(); h.RollbackUntil != len(pl.Steps)-1 || h.DescribeModes() != "upgrade to kOps 1.37" || len(pl.Certificate.Excused) > 0 {
				t.Errorf("%s; a rollback is %s; already broken: %q", h, h.DescribeRollback(), pl.Certificate.Excused)
			}
			if estimate := withVia(Gossiping(3, 6), via).UpgradeMinutes(); estimate != f.Headline().Minutes {
				t.Errorf("before the migration, the upgrade is estimated at %d min; its plan has %d", estimate, f.Headline().Minutes)
			}

			data, err := f.YAML()
			if err != nil {
				t.Fatal(err)
			}
			if found := regexp.MustCompile(`.*(gossip|hybrid|dns-controller).*`).FindAllString(string(data), -1); found != nil {
				t.Errorf("the plan speaks of a migration:\n%s", strings.Join(found, "\n"))
			}
			if read, err := Read(t.Context(), "plan.yaml", data, ""); err != nil || !read.Problem.Options().Upgrade {
				t.Errorf("the file is no upgrade: %v", err)
			}
		})
	}
}
