package reconcile

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// describeCluster describes the state in which a run that ends early leaves the cluster, one fact per line. It uses the
// journal, since the cluster may be unobservable.
func (d *driver) describeCluster(s plan.Planned) []string {
	pass := d.pos.Pass
	started := "has not started"
	if d.pos.Begun {
		started = "is unfinished"
	}

	lines := []string{
		fmt.Sprintf("%d of %s done; step %d %s", s.Number-1, humanize.Count(d.lastStepNumber(), "step"), s.Number, started),
		runstate.CountReplaced(d.Plan, pass, d.journal.Entries()).String() + " replaced so far",
	}
	if nodes := lists.Map(d.openReplacements(), func(a Action) string { return a.Node }); len(nodes) > 0 {
		lines = append(lines, "unfinished replacements: "+strings.Join(nodes, ", ")+" (may still be cordoned)")
	}

	if temporary := lists.Strings(plan.IDs(d.pos.Temporary)); len(temporary) > 0 {
		lines = append(lines, "temporary changes not removed yet: "+strings.Join(temporary, ", "))
	}
	if stop := d.describeStop(); stop.Urgent {
		lines = append(lines, stop.Cluster.String())
	}

	return lines
}

func (d *driver) lastStepNumber() int { return d.pos.Pass.Steps[len(d.pos.Pass.Steps)-1].Number }

// describeStop says how the run leaves the cluster if it goes no further.
func (d *driver) describeStop() runstate.Stop {
	if d.journal == nil {
		return runstate.Stop{}
	}
	return d.record().Stop(d.pos.Outage, time.Now())
}

// describeFinalStop is [driver.describeStop] with what the run leaves in the cluster, which it reads even after an interrupt.
func (d *driver) describeFinalStop() runstate.Stop {
	stop := d.describeStop()
	if stop.Cause == "" {
		return stop
	}

	return d.record().AddLeftovers(context.WithoutCancel(d.alive), d.Store, stop, d.Shell)
}

func (d *driver) record() runstate.Record {
	return runstate.Record{Plan: d.Plan, Entries: d.journal.Entries(), Control: d.control}
}

// explainLostLock adds to the loss of the lock what this process may have written without it.
func (d *driver) explainLostLock(cause error) error {
	s, unfinished := d.nextStep()
	wasInAction := unfinished && len(d.pos.Open) > 0
	if !d.acted || !wasInAction {
		return cause
	}

	written := "the cloud and the state store"
	if d.Plan.Problem.Via == plan.Terraform {
		written = "the cloud, the state store and Terraform's state, which may still be locked"
	}

	return fmt.Errorf("%w; step %d (%s) was in progress, and Muster has killed the programs that it had started; until then they may have written to %s without the lock, so check the cluster: %s",
		cause, s.Number, s.ID, written, d.Shell.Muster("audit cluster"))
}
