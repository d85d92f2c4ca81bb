package runstate

// The ways in which a process ends a run.
const (
	EndedDone        = "done"
	EndedRolledBack  = "returned"
	EndedAborted     = "aborted"
	EndedStopped     = "stopped"
	EndedWaiting     = "holding"
	EndedPaused      = "paused"
	EndedInterrupted = "interrupted"
	EndedNothing     = "nothing"
)

const (
	// ResultDone is the result of a successful outcome.
	ResultDone = "done"
	// ResultTerminating is the result of the note that precedes the termination of an instance.
	ResultTerminating = "terminating"
	// ResultDiscarding is the result of the note that precedes the termination of a successor that has never served.
	ResultDiscarding = "discarding"
	// ResultVolumesFree is the result of the note that the terminated control-plane node has released the etcd volumes.
	ResultVolumesFree = "volumes-free"
	// ResultClusterState is the result of a [StateNote].
	ResultClusterState = "cluster-state"
	// ResultGivenUp is the result of a note whose detail is a [journal.Workload] that the run goes on without.
	ResultGivenUp = "given-up"
	// ResultStoppingPods is the result of a [journal.StoppingPods].
	ResultStoppingPods = "stopping-pods"
	// ResultSoak is the result of a [SoakNote].
	ResultSoak = "soak"
	// ResultWait is the result of a [WaitNote].
	ResultWait = "wait"
	// ResultLimit is the result of the note that a [LimitChange] has taken effect.
	ResultLimit = "limit"
	// ResultWorkloads is the result of a note whose detail is a [journal.Comparison].
	ResultWorkloads = "workloads"
)

// The results of the notes that begin or describe an outage, and that end it.
const (
	ResultAPIDown = "api-down"
	ResultAPIUp   = "api-up"
)

// RollID is the ID of the action that replaces a step's instances.
const RollID = "roll"

// BackupID is the ID of the action that waits for a backup of etcd.
const BackupID = "etcd-backup"

// ValidationGate is the name under which a roll's cluster validation is journaled.
const ValidationGate = "cluster validation"
