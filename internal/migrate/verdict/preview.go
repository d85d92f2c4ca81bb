package verdict

import (
	"context"
	"errors"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// Preview is what kOps's previews of a plan need.
type Preview struct {
	Store store.Store
	// Kops is the binary that would migrate. If it is nil, NoKops says why, and the verdict is unknown.
	Kops   *kopsbin.Kops
	NoKops string
	// OldKops is the binary that a rollback would use; nil if there is none. Unless it has the very version that last updated the
	// cluster, that one is looked for on this machine.
	OldKops *kopsbin.Kops
	// Overrides are the operator's lifecycle overrides.
	Overrides string
	// NewCredentials looks up the environment variables whose credentials the operator wants kOps to copy into the cluster. If it is nil, the
	// operator has not asked for that.
	NewCredentials func(variable string) string
	// Say is called with a line before each trial of some fixes. It may be nil.
	Say func(line string)
}

// AskKops has kOps preview the plan, as a run needs before its first step, and adds what that shows to the verdict. It fails if kOps
// could not make a preview, unless Terraform applies the plan: generating its files reads less of the cloud.
func (v *Verdict) AskKops(ctx context.Context, seen *observe.Cluster, p Preview, accepted []audit.Acceptance) error {
	r := v.newReview(seen, p, accepted)
	r.found.KopsBinary, r.found.KopsVersion = p.Kops.Path, p.Kops.Version
	err := r.run(ctx)
	switch refused, isRefused := errors.AsType[*preview.RefusedError](err); {
	case ctx.Err() != nil:
		return ctx.Err()
	case isRefused:
		r.found.Refusal = refused.Reason
	case err != nil && v.Plan.Problem.Via == plan.Terraform:
		r.found.NotChecked = append(r.found.NotChecked, err.Error())
	case err != nil:
		return err
	}
	v.Input.Inspection.Previews, v.KopsPreview, v.Shown = r.found, r.summary, r.shown
	v.blockers, v.editor = r.blockers, r.editor
	v.audit(seen, accepted)
	return nil
}

// askKopsIfPossible is [Verdict.AskKops] for an audit, in which a preview that cannot be made leaves the verdict unknown.
func (v *Verdict) askKopsIfPossible(ctx context.Context, seen *observe.Cluster, p Preview, accepted []audit.Acceptance) {
	if p.Kops == nil {
		v.Input.Plan.Undecided = "whether kOps accepts the plan: " + p.NoKops
	} else if err := v.AskKops(ctx, seen, p, accepted); err != nil {
		v.Input.Plan.Undecided = humanize.FirstLine(err)
	}
	v.audit(seen, accepted)
}
