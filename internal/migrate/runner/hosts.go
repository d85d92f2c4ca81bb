package runner

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/observe/preflight"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
)

// hostsCheckTimeout bounds the check of [Runner.hostsGates], which observes the cluster and reads logs.
const hostsCheckTimeout = 3 * time.Minute

// hostsGates checks on running nodes that the plan preserves the hosts block wherever cloud-init rewrites the file: before
// the first step, and on the canaries before the other workers are replaced.
func (r *Runner) hostsGates(s plan.Planned) []reconcile.Gate {
	if s.Number != 1 && !s.ID.ReplacesAll(cluster.RoleNode) {
		return nil
	}
	return []reconcile.Gate{{
		Name: "migrated nodes keep api.internal in /etc/hosts after a reboot", Within: hostsCheckTimeout, Every: retry.Interval,
		Check: func(ctx context.Context) (journal.Verdict, string) { return r.checkHosts(ctx, s) },
	}}
}

// checkHosts checks that the plan adds a boothook wherever cloud-init rewrites /etc/hosts. An instance group without
// evidence from a node passes on the plan's stated assumption: a boothook is not a safe default for an image that may
// lack cloud-init.
func (r *Runner) checkHosts(ctx context.Context, s plan.Planned) (journal.Verdict, string) {
	seen, err := observe.ReadStore(ctx, r.config.Store, r.stored.Spec.Name)
	if err == nil {
		err = seen.Observe(ctx, r.provider)
	}
	if err == nil {
		err = preflight.InspectNodes(ctx, seen, r.api)
	}

	switch {
	case err != nil:
		return reconcile.Undecided(err)
	case seen.Cloud == nil:
		return reconcile.Undecided(seen.CloudError)
	}

	unprotected, unknown := problem.CheckHosts(r.config.Plan.Problem, seen.Spec, seen.Nodes)
	switch {
	case len(unprotected) > 0:
		leave := r.config.Shell.Muster("rollback")
		if s.Number == 1 {
			leave = r.config.Shell.Muster("reconcile abort")
		}

		return reconcile.FailedForGood, fmt.Sprintf("cloud-init can rewrite /etc/hosts in %s, and the plan adds no boothook there (muster explain MU506); "+
			"end this run with %s, then make a plan that adds one: %s",
			strings.Join(unprotected, ", "), leave, r.config.Plan.Problem.ReplanCommand(r.config.Shell).Add("--kubeconfig FILE"))
	case len(unknown) > 0:
		return journal.Pass, "assumed, as the plan states, for " + strings.Join(unknown, ", ")
	}

	return journal.Pass, "each instance group gets a boothook, or cloud-init keeps its /etc/hosts"
}
