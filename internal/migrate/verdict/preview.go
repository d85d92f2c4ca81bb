package verdict

import (
	"context"
	"errors"
	"fmt"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/preview"
)

// Preview is what kOps's preview of a plan needs.
type Preview struct {
	Store store.Store
	// Kops is the binary that would migrate. If it is nil, NoKops says why, and the verdict is unknown.
	Kops   *kopsbin.Kops
	NoKops string
}

// askKops has kOps preview the plan, as a run does before its first step, and adds the answer to the audit's input.
func (v *Verdict) askKops(ctx context.Context, seen *observe.Cluster, p Preview) {
	outline := &v.Input.Plan
	if p.Kops == nil {
		outline.Undecided = "whether kOps accepts the plan: " + p.NoKops
		return
	}
	_, objection, err := preview.OfPlan(ctx, p.Kops, p.Store, v.Plan, seen.Spec)
	switch refused, isRefused := errors.AsType[*preview.RefusedError](err); {
	case isRefused:
		outline.Refusals = []string{fmt.Sprintf("kOps %s refuses the spec: %s", p.Kops.Version, refused.Reason)}
	case err != nil && v.Problem.Via == plan.Kops: // generating Terraform reads less of the cloud than a preview
		outline.Undecided = fmt.Sprintf("whether kOps %s accepts the plan: %s", p.Kops.Version, humanize.FirstLine(err))
	case objection != "":
		outline.Refusals = []string{objection}
	}
}
