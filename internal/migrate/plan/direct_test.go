package plan

import (
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/kops"
)

func direct(p *Problem) *Problem {
	p.ToKops = kops.FirstReleaseWithoutGossip
	return p
}

func TestTheDirectWaySetsNoneBeforeItsKopsRunsAndReplacesEachNodeOnce(t *testing.T) {
	for via, want := range map[Executor]string{
		Kops: "expose prove keep-dns-controller add-policy set-none update-workers canary roll-workers update-control-plane " +
			"remove-dns-controller roll-control-plane remove-policy scrub",
		Terraform: "set-none expose prove update-workers canary roll-workers update-control-plane remove-dns-controller roll-control-plane narrow scrub",
	} {
		t.Run(string(via), func(t *testing.T) {
			pl := MustPlan(t, direct(withVia(Gossiping(3, 6), via)))
			if got := strings.Join(StepNames(pl), " "); got != want || pl.Replaced.Total != 9 {
				t.Errorf("%d nodes are replaced by\n%s\nwant 9 by\n%s", pl.Replaced.Total, got, want)
			}
			f := NewFile(pl, nil)
			if h := f.Headline(); h.RollbackUntil != len(pl.Steps)-1 {
				t.Errorf("a rollback is possible until step %d of %d", h.RollbackUntil, len(pl.Steps))
			}
			if !slices.Contains(pl.Certificate.Risks, DirectWayCaveat) {
				t.Errorf("the risks are %q", pl.Certificate.Risks)
			}
			data, err := f.YAML()
			if err != nil {
				t.Fatal(err)
			}
			for _, text := range []string{"muster patch terraform", "kOps " + kops.MigrationRelease.String()} {
				if strings.Contains(string(data), text) {
					t.Errorf("the plan has %q:\n%s", text, data)
				}
			}
			read, err := Read(t.Context(), "plan.yaml", data, "")
			if err != nil || read.Problem.Options().ToKops != kops.FirstReleaseWithoutGossip {
				t.Errorf("the file is for kOps %s, %v", read.Problem.Release(), err)
			}
		})
	}
}

func TestTheDirectWayCannotGoThroughHybrid(t *testing.T) {
	p := With(Gossiping(3, 6), func(p *Problem) { p.NoTemporaryChanges = true })
	if pl := MustPlan(t, p); pl.Replaced.MaxPerWorker != 2 {
		t.Fatalf("without temporary changes, the usual way is %s", StepNames(pl))
	}
	if pl := MustFind(t, direct(p)); pl.Refused == nil {
		t.Errorf("the plan is %s", StepNames(pl))
	}
}
