package labcmd

import (
	"context"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/rehearse/lab"
	"github.com/muster-dev/muster/internal/shell"
)

// rehearseManifests simulates, on this machine, the migration of each cluster in the manifests of -f.
func rehearseManifests(ctx context.Context, s console.Streams, o rehearseOptions) error {
	if len(o.files) == 0 {
		return console.Usagef("no manifest; give one with -f (try examples/atlas.k8s.local.yaml), or run muster rehearse cluster NAME")
	}
	ask, err := o.planOptions()
	if err != nil {
		return err
	}
	manifests, err := s.ReadManifests(ctx, o.files...)
	if err != nil {
		return err
	}
	if o.plan != "" && len(manifests) != 1 {
		return console.Usagef("--plan %s is for one cluster, but the manifests describe %d", o.plan, len(manifests))
	}
	var subjects []rehearsalTarget
	for _, m := range manifests {
		chosen, err := o.planOf(ctx, s, m, ask)
		if err != nil {
			return err
		}
		subjects = append(subjects, manifestTarget(m, chosen))
	}
	return runRehearse(ctx, s, o, subjects)
}

// planOf returns the plan to rehearse for a manifest: that of --plan, or else the one that
// muster plan finds.
func (o *rehearseOptions) planOf(ctx context.Context, s console.Streams, m console.Manifest, ask plan.Options) (plan.Plan, error) {
	if o.plan != "" {
		file, err := o.readPlan(ctx, s, m.Spec.Name)
		if err != nil {
			return file.Plan, err
		}
		return file.Plan, o.checkSameManifest(file, m.Data)
	}
	problem, _, err := o.release.Problem(m, ask)
	if err != nil {
		return plan.Plan{}, err
	}
	fields, err := audit.ReadManifest(m.Data)
	if err != nil {
		return plan.Plan{}, console.Usagef("%s: %w", m.Name, err)
	}
	observe.CheckVersions(audit.Input{Spec: m.Spec, Manifest: fields, Version: string(o.release)}, &problem)
	return plan.Find(ctx, problem)
}

// manifestTarget returns the cluster that a plan is about: one that kOps made of the
// manifest, or the lab that muster lab up makes of it.
func manifestTarget(m console.Manifest, pl plan.Plan) rehearsalTarget {
	one := rehearsalTarget{File: m.Name, Cluster: m.Spec, Plan: &pl, Mesh: lab.MeshOf(m.Spec)}
	if pl.Problem.Via == plan.Lab {
		return one
	}
	one.Mesh = lab.KopsMeshOf(m.Spec)
	one.onPass = shell.Target{Name: m.Spec.Name}.Muster("audit cluster")
	return one
}

// checkSameManifest refuses a plan that was made from another manifest. A plan of a cluster
// was made from the spec in a state store, which a file need not repeat.
func (o *rehearseOptions) checkSameManifest(f plan.File, manifest []byte) error {
	now := f.FactsOf(manifest)
	if changed := plan.Changed(f.Observed, now); len(changed) > 0 && len(f.Observed) == len(now) {
		return outdatedPlanError(o.plan, f.Problem.Cluster, changed)
	}
	return nil
}
