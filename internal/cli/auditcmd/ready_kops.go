package auditcmd

import (
	"context"
	"errors"
	"fmt"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
)

// readiness is the answer of --ready-for.
type readiness struct {
	audit.Readiness
	// KopsPreview is nil without --kops, and unless kOps accepts the spec.
	KopsPreview *preview.Summary `json:"kopsPreview,omitempty"`
}

// findKops returns the binary of --kops; nil without the flag.
func (o auditOptions) findKops(ctx context.Context, release kops.Release) (*kopsbin.Kops, error) {
	switch {
	case o.kops == "":
		return nil, nil
	case len(o.files) > 0:
		return nil, console.Usagef("--kops cannot be used with -f: kops reads the cluster from its state store; use --state")
	case o.failOn == failOnBlocker:
		release = kops.MigrationRelease
	case release == 0:
		return nil, console.Usagef("--kops needs --ready-for with the release of that binary, or --fail-on blocker")
	}
	kops, err := kopsbin.FindRelease(ctx, o.kops, o.State, release)
	if err != nil {
		return nil, console.Usagef("--kops: %w", err)
	}
	return kops, nil
}

// addKopsPreview adds the result of a kOps dry run on the current spec. It fails only if ctx ends.
func (r *readiness) addKopsPreview(ctx context.Context, s console.Streams, binary *kopsbin.Kops, in audit.Input) error {
	wait := s.BeginWait("kOps is previewing today's spec (1 preview left)")
	defer wait.End()

	p, err := preview.Run(ctx, binary, preview.Request{Cluster: in.Spec.Name, Update: plan.Update{Overrides: in.Shell().LifecycleOverrides}})
	var refused *preview.RefusedError
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.As(err, &refused):
		r.Ready = false
		// kOps 1.37 refuses gossip, which a migration fixes, whereas none can start with a spec that kOps 1.36 refuses.
		if r.Release.Has(kops.Hybrid) {
			r.Plan = ""
		}
		r.Blockers = append(r.Blockers, fmt.Sprintf("kOps %s refuses the spec: %s", binary.Version, refused.Reason))
	case err != nil:
		r.Ready = false
		r.Unknown = append(r.Unknown, fmt.Sprintf("whether kOps %s accepts the spec: %v", binary.Version, err))
	default:
		edits, _ := in.UnappliedChanges() // the report names an incomplete list
		migrates := in.Spec.DNSMode(r.Release) != in.DNSMode()
		r.KopsPreview = new(preview.Sort(p.Resources, preview.Causes{Kops: binary.Version, LastKops: in.Version, Migrates: migrates, Edits: edits}))
	}
	return nil
}
