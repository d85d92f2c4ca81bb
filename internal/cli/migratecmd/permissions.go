package migratecmd

import (
	"context"

	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/observe/access"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/migrate/verdict"
)

// describeMissingAccess names, after a line break, all Kubernetes permissions that a migration lacks whose audit could not read the
// cluster, and which therefore does not get to the runner's checks. It returns "" if none is needed, or if that is unknown.
func (m *migration) describeMissingAccess(ctx context.Context, v verdict.Verdict) string {
	if !v.API.Verified || v.API.Down {
		return ""
	}
	api, err := kube.Open(v.API.Config)
	if err != nil {
		return ""
	}
	defer api.Close()

	job := runner.AccessJob(v.Input.Spec, v.Problem)
	job.Changes = !m.flags.OperatorApplies(v.Problem.Via)
	missing, _ := access.Review(ctx, api, job) // the audit's error stands on its own
	if !missing.Lacks(access.ToStart) {
		return ""
	}
	return "\nThe kubeconfig's user lacks permissions that the migration needs:" + missing.String()
}
