package runner

import (
	"context"
	"slices"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

const cannotRollBack = "cannot roll back, and nothing was changed: "

// restoringKops returns the version of kOps with which a rollback restores launch templates. It is empty if the rollback restores none, or
// if the engine refuses it for another reason.
func (r *Runner) restoringKops() string {
	file := r.config.Plan
	updated := slices.ContainsFunc(r.request.StepsToUndo(), func(s plan.Planned) bool { return s.ID.Updates() != "" })
	isPastRollback := r.request.History.Status.Over == runstate.EndedDone && file.Headline().NoRollback > 0

	switch {
	case !updated, isPastRollback:
		return ""
	case r.oldKops != nil:
		return r.oldKops.Version
	case r.traitsOfRun()[PrintedCommands]: // for which the binary is optional
		return file.KopsVersion()
	}

	return ""
}

// checkEtcdVersion refuses a rollback whose nodes could not start the version of etcd that the volumes have.
func (r *Runner) checkEtcdVersion(ctx context.Context) error {
	version := r.restoringKops()
	if version == "" {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()

	problem, err := r.env.Etcd().RestoreProblem(ctx, version)
	if problem != "" {
		return r.refuse(&reconcile.RefusedError{Why: cannotRollBack + problem})
	}
	return err
}

// checkHealthCheckType refuses a rollback whose nodes would be terminated as unhealthy.
func (r *Runner) checkHealthCheckType(ctx context.Context) error {
	version := r.restoringKops()
	if version == "" || r.stored.Spec.Cloud != cluster.AWS {
		return nil
	}

	w, err := r.env.ObserveCloud(ctx)
	if err != nil {
		return err
	}

	for _, g := range w.Cloud.Groups {
		observed, next := audit.DescribeHealthCheckType(r.config.Shell, g)
		if observed != "" && hasNodeOfAnotherKops(g, version) {
			return r.refuse(&reconcile.RefusedError{Why: cannotRollBack + observed, Next: next})
		}
	}

	return nil
}

// hasNodeOfAnotherKops reports whether a group has a node that is not known to be from a version of kOps.
func hasNodeOfAnotherKops(g cloud.Group, version string) bool {
	for _, instance := range g.Living() {
		boot := instance.Boot
		if boot == nil {
			boot = g.Template.Boot
		}
		if boot == nil || boot.KopsVersion != version {
			return true
		}
	}

	return false
}
