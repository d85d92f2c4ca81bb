package replace

import (
	"context"

	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// An Extension adapts replacements to something that not every cluster has. Any of its functions may be nil.
type Extension struct {
	// Prepare runs before a step's roll, also before one that is resumed.
	Prepare func(context.Context, Run) error
	// Amend completes the snapshot from which the roll decides. The step is zero outside any step.
	Amend func(context.Context, step.Snapshot, plan.Planned, *roll.Snapshot) error
	// Finish runs after a roll, also one that has failed or was interrupted.
	Finish func(context.Context)
	// WrapCloud returns what the roll launches and terminates instances with.
	WrapCloud func(roll.Cloud, Run) roll.Cloud
}

// Run is the roll of one step.
type Run struct {
	Step    plan.Planned
	Journal roll.Journal
	Log     func(string)
	// Last returns the latest complete observation. There is one before any call of the [roll.Cloud].
	Last func() step.Snapshot
}

// Extend adds an extension, which applies after those before it.
func (r *Replacer) Extend(x Extension) { r.extensions = append(r.extensions, x) }
