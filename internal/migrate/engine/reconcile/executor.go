package reconcile

import (
	"context"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// Executor runs a plan's steps on one kind of cluster: the lab, one managed with kOps, or one managed by the operator's
// own pipeline. Its methods are not called concurrently.
type Executor interface {
	// ObserveCluster returns a snapshot of the cluster. It changes nothing.
	ObserveCluster(ctx context.Context) (Snapshot, error)
	// Actions returns what is left to do of a step, in order, given the cluster as
	// it is now; none if the step is done. It changes nothing. Called again after a
	// crash, it returns a half-done action under the same ID. Actions returned with
	// an error are those expected to be left, for a preview only.
	Actions(ctx context.Context, s plan.Planned) ([]Action, error)
}

// Verifier is an [Executor] that can rebuild the gates of an action that is done but
// unverified: the process died before its gates passed, or one of them stopped the
// run. Without it only the gates common to all actions are checked again.
type Verifier interface {
	// Verify returns such actions again, each with its ID and gates, and a nil Do unless the gates depend on
	// something that followed the change. It changes nothing.
	Verify(ctx context.Context, s plan.Planned, begun []UnverifiedAction) ([]Action, error)
}

// UnverifiedAction is an action that was begun and whose gates have not all passed.
type UnverifiedAction struct {
	ID string
	journal.IntentDetail
}

// PreflightChecker is an executor that may lack what some steps need, such as a binary. It is called before a pass
// begins, so that a pass that could not finish never starts.
type PreflightChecker interface {
	// MissingInputs returns what is missing for the steps and how to provide it, one line
	// each.
	MissingInputs(steps []plan.Planned) []string
}

// StepPreparer is an executor that has work to do under the lock before a step counts as begun. Once a step that deletes something has
// begun there is no rollback, so a check that may stop the run belongs here.
type StepPreparer interface {
	// PrepareStep leaves the cluster as it is. An error stops the run.
	PrepareStep(ctx context.Context, s plan.Planned, logf func(line string)) error
}

// ApprovalAdviser is an executor that has advice for the operator who approves a step. A rollback asks for no approval: the
// advice on its steps is part of its dry run, and is given when it starts.
type ApprovalAdviser interface {
	// AdviseApproval returns what to know about the cluster before approving, one line each. It changes nothing.
	AdviseApproval(ctx context.Context, s plan.Planned) []string
}

// PartialApplier is an executor whose steps can fail halfway without any observable change in the cluster.
type PartialApplier interface {
	// MayBePartial reports whether a rollback has to undo a step that was begun even if nothing of it is observed.
	MayBePartial(step plan.StepID) bool
}

// APIChecker is an executor that can ask the API server whether it has etcd. The probes of availability get an answer without it.
type APIChecker interface {
	// CheckAPI returns [runstate.Stable], [runstate.EtcdDown] or [runstate.APIUnreachable]. It has a deadline of its own.
	CheckAPI(ctx context.Context) runstate.ClusterState
}

// Snapshot is a cluster as observed by an executor.
type Snapshot struct {
	// Facts are what a plan rests on; see [plan.Changed].
	Facts []plan.Fact
	// States are those that the cluster may be in: several if something relevant could not be observed. A step's
	// preconditions must be met in each.
	States []plan.State
	// ControlPlane names the control-plane nodes that are down, unless States count them.
	ControlPlane plan.ControlPlaneHealth
	// Nodes are the running machines; nil if the executor cannot list them. Replacements are found by comparing two
	// snapshots.
	Nodes []journal.Machine
}

// RunningMachines lists the running machines of observed groups.
func RunningMachines(groups []cloud.Group) []journal.Machine {
	all := []journal.Machine{}
	for _, g := range groups {
		for _, i := range g.Living() {
			all = append(all, journal.Machine{Group: g.Name, Name: i.ID})
		}
	}

	return all
}

// Action changes one thing, and has gates that check whether it worked.
type Action struct {
	// ID is unique within the step and stable across crashes: the instance to be
	// replaced, not a sequence number.
	ID string
	// What describes the action, for display.
	What string
	// Writes is the document that the action writes, such as a policy, for review in a dry run; empty if there is none.
	Writes string
	// Commands are the main commands that the action or the operator runs, for a dry run.
	Commands []string
	// Group and Node are its subject; empty for the whole cluster.
	Group, Node string
	// Canary marks the first of its group: if it fails, nothing else was touched.
	Canary bool
	// Replaces counts the nodes that it replaces, 0 or 1.
	Replaces int
	// Manual marks an action that only the operator can do. While its gates do not pass, the run waits instead of
	// failing.
	Manual bool
	// Confirm is the flag with which the operator confirms a manual action that its gates cannot verify. The run ends
	// there, even with [Config.Wait], and continues when it is restarted with the flag. Default "": the gates verify
	// it.
	Confirm string
	// NeedsRestart marks a manual action that takes another flag or kubeconfig, so the run ends there even with [Config.Wait].
	NeedsRestart bool
	// Timeout bounds Do. Default [DefaultActionTimeout].
	Timeout time.Duration
	// Do performs the action, or continues one interrupted by a crash. It logs its progress, without secrets. It is nil
	// for an action that only checks.
	Do func(ctx context.Context, logf func(line string)) error
	// Roll takes the place of Do and Abort in the action [runstate.RollID].
	Roll *Roll
	// Gates must pass afterwards, in order.
	Gates []Gate
	// Abort cleans up when Do failed or a gate did not pass: it uncordons, or
	// removes a canary that never joined. It returns what it found as evidence. nil
	// if there is nothing to clean up.
	Abort func(ctx context.Context) (evidence string, err error)
}

// isCheckOnly reports whether the action changes nothing.
func (a Action) isCheckOnly() bool { return a.Do == nil && a.Roll == nil }

// DefaultActionTimeout applies to an action without its own timeout.
const DefaultActionTimeout = 15 * time.Minute
