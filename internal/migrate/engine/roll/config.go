package roll

import (
	"context"
	"time"

	"github.com/muster-dev/muster/internal/migrate/plan/limit"
)

// Config configures a roll. All interfaces but Handover, EarlyHandover and Watcher are required.
type Config struct {
	Options
	Cluster    Cluster
	Cloud      Cloud
	Supervisor Supervisor
	// Watcher may be nil.
	Watcher Watcher
	// Handover is set to replace the only control-plane node.
	Handover Handover
	// EarlyHandover may be set to replace several, each of which has a group of its own.
	EarlyHandover EarlyHandover
	// BeforeDrain returns when the pods of a node may move, and its error stops the roll. It is called for several nodes at once, and may be
	// called again for the same node. It may be nil.
	BeforeDrain func(ctx context.Context, node string) error
	// BeforeTermination is called right before an instance is terminated, which its error prevents. It may be nil.
	BeforeTermination func(context.Context) error
	// RecordJoining is told whether new workers become working nodes, at each observation that shows it. Its error stops the roll. It may
	// be nil.
	RecordJoining func(ctx context.Context, can bool) error
	// Interval is the time from one observation to the next while nothing happens.
	Interval time.Duration
	// PostDrainDelay is the pause between a drain and the termination, in which the network catches up with the evictions.
	PostDrainDelay time.Duration
}

// Options are what the roll's decisions depend on, apart from the cluster.
type Options struct {
	// ControlPlane selects the control plane instead of the workers.
	ControlPlane bool
	// Canary ends the roll when each group has one new node that is available. A group without a limit keeps its old node for the next roll.
	Canary bool
	// Rollback lets the roll replace broken nodes that the migration launched, instead of stopping at them.
	Rollback bool
	// JoinTimeout bounds how long a node, or the cluster, may fail validation.
	JoinTimeout time.Duration
	// MinReady is how long a node, or the cluster, must pass validation before the roll relies on it.
	MinReady time.Duration
	// TerminateSerially is for a [Cloud] whose Terminate must not be called concurrently.
	TerminateSerially bool
	// successorFirst is true if there is a [Config.Handover], and launchesEarly if there is a [Config.EarlyHandover].
	successorFirst, launchesEarly bool

	Journal Journal
	// Controls are read from the [Supervisor] before each observation.
	Controls
}

// Controls are the settings that an operator can change while a roll runs.
type Controls struct {
	// MaxAway is the limit for workers; zero means the spec's.
	MaxAway limit.Amount
	// Soak is how long the first pod of a workload runs on a new worker before most others follow; see [Soak].
	Soak time.Duration
	// Pause makes the roll return [ErrPaused]. It first finishes the replacements in progress, unless that would take long.
	Pause bool
	// Window is when the roll pauses by itself.
	Window Window
}

// Journal is what earlier processes of the same migration recorded.
type Journal struct {
	// Original holds the IDs of the instances that ran when the migration began. If it is nil, all count as original.
	Original map[string]bool
	// FailedBefore holds the subjects of the validation failures at that time.
	FailedBefore map[string]bool
	// Unfinished are the replacements of this step that began and did not finish.
	Unfinished []Replacement
	// Terminating holds the IDs of the instances whose termination was recorded.
	Terminating map[string]bool
	// Worked holds the IDs of the control-plane instances that were available when a replacement finished.
	Worked map[string]bool
}

// launchedByRun reports whether an instance was launched after the migration began.
func (j Journal) launchedByRun(id string) bool { return j.Original != nil && !j.Original[id] }

// IsUnproven reports whether the run has launched an instance of the control plane, and has never seen it work.
func (j Journal) IsUnproven(id string) bool { return j.launchedByRun(id) && !j.Worked[id] }

// Replacement names an outdated instance that is replaced.
type Replacement struct {
	Group, ID string
	// OnlyLaunch is true if the replacement ends when the successor is available, as a canary's may.
	OnlyLaunch bool
}

// Cluster observes a cluster and changes its Nodes. Its methods are idempotent and safe for concurrent use, and have
// deadlines of their own.
type Cluster interface {
	// Observe returns a complete snapshot, or an error.
	Observe(ctx context.Context) (Snapshot, error)
	// Drain cordons a node and evicts its pods.
	Drain(ctx context.Context, node string, log func(string)) error
	// DrainExceptAddons is Drain for the only control-plane node. It leaves the pods that have no other node, and stop quickly.
	DrainExceptAddons(ctx context.Context, node string, log func(string)) error
	// Uncordon reverts Drain's cordon, and nobody else's.
	Uncordon(ctx context.Context, node string) error
	// Taint adds or removes the taint of nodes that are scheduled for replacement.
	Taint(ctx context.Context, node string, tainted bool) error
}

// Cloud changes instances. Its methods are idempotent and safe for concurrent use, and have deadlines of their own. An
// instance that no longer exists is not an error.
type Cloud interface {
	// Detach takes an instance out of its group, which launches another. It is called only for a budget with surge.
	Detach(ctx context.Context, i Instance) error
	// Attach reverts Detach, and then terminates surplus instances until the group has its former size. It calls confirm
	// right before each termination, and unless that returns true keeps the instance and detaches an old one again.
	Attach(ctx context.Context, group string, detached, surplus []string, confirm func(ctx context.Context, id string) (bool, error)) error
	// Deregister returns when no load balancer sends to an instance, and the instance can be terminated.
	Deregister(ctx context.Context, i Instance, log func(string)) error
	// StopTraffic is Deregister without the wait. It is called only for an instance with a [Target].
	StopTraffic(ctx context.Context, i Instance) error
	// Register reverts Deregister.
	Register(ctx context.Context, i Instance) error
	// Terminate terminates an instance. Unless it is detached, its group gets another.
	Terminate(ctx context.Context, i Instance, log func(string)) error
}

// Handover launches the successor of the only control-plane node while that still serves; see package handover. old is its instance, and
// node its Node.
type Handover interface {
	// Launch returns when a successor waits for nothing but the etcd volumes. Settle has to come first.
	Launch(ctx context.Context, old, node string) error
	// Complete terminates the old instance.
	Complete(ctx context.Context, old string) error
	// Settle ends a handover that has failed or was interrupted, without the API. Otherwise it does nothing. It may write to the journal,
	// so only the roll's own goroutine calls it.
	Settle(ctx context.Context) error
}

// EarlyHandover launches the successor of one of several control-plane nodes before that is drained; see package handover. Only the roll's
// own goroutine calls Settle and End, which may write to the journal.
type EarlyHandover interface {
	// Launch returns when a successor has been launched, or says why none may be before the termination. Settle has to come first.
	Launch(ctx context.Context, group, old string) (whyNot string, _ error)
	// Check fails unless the successor is going to take over, and Complete then terminates the old instance.
	Check(ctx context.Context, old string) error
	Complete(ctx context.Context, old string) error
	// Settle removes a successor that still waits for its old instance, without the API. Otherwise it does nothing.
	Settle(ctx context.Context) error
	// End is Settle, and also restores the load balancer's health check.
	End(ctx context.Context) error
}

// Supervisor records and controls a roll. An error from any method stops the roll. CheckLock and Log are called
// concurrently.
type Supervisor interface {
	// Controls returns the operator's current settings.
	Controls(ctx context.Context) (Controls, error)
	// CheckLock fails unless this process holds the cluster's lock. It is called right before each change.
	CheckLock(ctx context.Context) error
	// Begin records that a replacement begins or is resumed.
	Begin(r Replacement) error
	// Terminating records that an instance is about to be terminated, and why.
	Terminating(id, reason string) error
	// Finish records that replacements are complete, and makes the supervisor's own checks.
	Finish(ctx context.Context, done []Replacement, p Progress) error
	// Log reports what the roll does or waits for.
	Log(line string)
}
