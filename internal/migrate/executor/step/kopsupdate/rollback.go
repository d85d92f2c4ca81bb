package kopsupdate

import (
	"context"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
)

// balancersToKeep returns the types of the load balancers that no update of a rollback may modify:
//
//   - A Classic Load Balancer, which no update of a migration has modified. kOps would give it the health check SSL:443 again, which an
//     API server of Kubernetes 1.30 or later fails (https://github.com/kubernetes/kops/issues/17145).
//   - An NLB with a listener for workers. A kOps before 1.36 would turn cross-zone load balancing off; see [step.Infrastructure].
func balancersToKeep(w step.Snapshot) (types []string) {
	if w.Cluster == nil || w.Cloud == nil {
		return nil
	}
	if len(w.Cloud.ClassicBalancers()) > 0 {
		types = append(types, kops.ClassicBalancerTask)
	}
	nlb, _ := w.Cloud.APIBalancer()
	if _, isExposed := nlb.Listener(kops.ControllerPort); isExposed {
		types = append(types, kops.NetworkBalancerTask)
	}
	return types
}

// keepWhatTheMigrationHasKept makes the update of a rollback leave out the changes that were pending before the run, and that still are.
// An override applies to a whole type of resource, so that is not possible for a type of which the rollback has to change another.
func (p *Previewed) keepWhatTheMigrationHasKept(ctx context.Context) error {
	record, err := readRecord(ctx, p.Env)
	if err != nil {
		return err
	}
	isPending := func(c drift.Change) bool { return record != nil && record.WasPending(c) }
	canLeaveAlone := func(task string) bool {
		return !slices.ContainsFunc(p.Changes, func(c drift.Change) bool {
			return c.Resource.Type == task && c.Effect != drift.Neutral && (!isPending(c) || !c.CanBeKept())
		})
	}
	var kept []string
	for _, c := range p.Changes {
		task := c.Resource.Type
		if c.Resource.Action == preview.Modify && slices.Contains(balancersToKeep(p.seen), task) || c.Effect != drift.Neutral && canLeaveAlone(task) {
			kept = lists.Union(kept, []string{task})
		}
	}
	p.Changes = slices.DeleteFunc(p.Changes, func(c drift.Change) bool { return slices.Contains(kept, c.Resource.Type) })
	p.Overrides, p.wasPending = kops.MergeOverrides(p.Overrides, kops.LeaveAlone(kept...)), isPending
	return nil
}

// logPendingChanges says what the update of a rollback leaves out, and what it applies although the migration has not.
func (p Previewed) logPendingChanges(logf func(string)) {
	if kept := kops.LeftAlone(p.Overrides); len(kept) > 0 {
		logf("leaving " + strings.Join(kept, ", ") + " as it is")
	}
	for _, c := range p.Changes {
		if p.wasPending != nil && p.wasPending(c) && c.Blocks() {
			line := "the accepted change of " + c.Resource.Address() + ", which no update of the rollback could leave out"
			logf("the update also makes " + line)
			p.Env.AddLeftover(line)
		}
	}
}
