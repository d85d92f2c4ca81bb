package workload

import (
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// A ledger is all that a run remembers of its workloads. It is stored whole, as JSON.
type ledger struct {
	runstate.Leftovers
	// Began is when the run began, and Rollback is true if it has been turned into a rollback.
	Began    time.Time `json:"began,omitzero"`
	Rollback bool      `json:"rollback,omitempty"`

	Entries []*entry `json:"workloads,omitempty"`
	// CronJobs have yet to pass their trial. They are listed once.
	CronJobs       []*cronJob `json:"cronJobs,omitempty"`
	CronJobsListed bool       `json:"cronJobsListed,omitempty"`
	// DaemonSets has the waits for DaemonSets on new nodes, by DaemonSet and pool.
	DaemonSets map[string]clock `json:"daemonSets,omitempty"`
	// KindsOfNodes has the kinds of operators' pods that have been found to end with their nodes.
	KindsOfNodes []string `json:"kindsOfNodes,omitempty"`
	// FailedAt is when the first workload was found unable to move; zero while none is.
	FailedAt time.Time `json:"failedAt,omitzero"`
}

// An entry is a workload that has worked during the run, or has pods to move.
type entry struct {
	Workload health.Ref `json:"workload"`
	// Ready is how many pods were up when it was first seen to work; 0 if it has not worked.
	Ready int `json:"ready,omitempty"`
	// HasStandbys is true if exactly one of its pods is ready, and others run without being so. That only lets a successor count as started.
	HasStandbys bool `json:"hasStandbys,omitempty"`
	// Members is how many pods a custom resource has had lately, and ShrunkAt since when it has fewer.
	Members  int       `json:"members,omitempty"`
	ShrunkAt time.Time `json:"shrunkAt,omitzero"`
	// Capacity is how many of its pods fit on the cluster's nodes; 0 if all do.
	Capacity int `json:"capacity,omitempty"`

	// Moves are in the order of their evictions, followed by the others in the order in which they were opened.
	Moves []*move `json:"moves,omitempty"`
	// UpWithoutMoves is how many pods would be up if none were moving.
	UpWithoutMoves int `json:"level,omitempty"`
	// Known has the pods that are no successors. It is nil while no move needs one.
	Known *podSet `json:"known,omitempty"`
	// BackOnOldNodes are successors that have become ready on a drained node.
	BackOnOldNodes []types.UID `json:"rebounds,omitempty"`

	// StillDownFrom is the node of a pod that was missing when the run changed its direction, for as long as its successor is on its way.
	StillDownFrom  string    `json:"stillDownFrom,omitempty"`
	StillDownSince time.Time `json:"stillDownSince,omitzero"`

	// Soak is zero until a pod is up on a new node. IsUnsteady is true if a pod that has moved had crashed on its old node too.
	Soak       soak `json:"soak,omitzero"`
	IsUnsteady bool `json:"unsteady,omitempty"`
	// Habit says how often such a pod had crashed.
	Habit habit `json:"habit,omitzero"`
	// NoPilot is true if a pilot could not move, so that its first pod moves with a drain.
	NoPilot bool `json:"noPilot,omitempty"`

	// Canary is the first successor that was up on a new node, and HadCanary stays true after its probation.
	Canary    *canary `json:"canary,omitempty"`
	HadCanary bool    `json:"hadCanary,omitempty"`
	// Arrivals are the later successors that are on probation, each with the restarts that it had when it was first up.
	Arrivals map[types.UID]int `json:"arrivals,omitempty"`
	// CrashedAfter is the longest time for which a pod ran on a new node before it was put back; 0 if none was.
	CrashedAfter time.Duration `json:"crashedAfter,omitempty"`
	// SpreadSurges counts the surges that may have broken a topology spread constraint, and have not been followed by a repair.
	SpreadSurges int `json:"spreadSurges,omitempty"`
}

// A move takes one working pod off an old node. It is closed when the pod is gone and its successor is up.
type move struct {
	Pod   podID      `json:"pod"`
	Owner health.Ref `json:"owner,omitzero"`
	Node  string     `json:"node"`

	State   state     `json:"state"`
	Entered time.Time `json:"entered,omitzero"`
	clock
	// Successor is the pod that takes its place; zero while there is none.
	Successor podID `json:"successor,omitzero"`
	// Trial is set in the state trying, and Tried afterwards.
	Trial *trial `json:"trial,omitempty"`
	Tried bool   `json:"tried,omitempty"`
	// AfterCordon means that a surge has failed before the node was cordoned, and NoSurge that one has failed afterwards.
	AfterCordon bool `json:"afterCordon,omitempty"`
	NoSurge     bool `json:"noSurge,omitempty"`
	// RefusedAt is when it last gave up its turn, usually because its budget had refused the eviction.
	RefusedAt time.Time `json:"refusedAt,omitzero"`
	// NeedsTurn is true while it waits only for the turn of its namespace.
	NeedsTurn bool `json:"needsTurn,omitempty"`
	// IsRepair is true if the pod's node stays, and the pod moves only to restore the spread of its workload.
	IsRepair bool `json:"repair,omitempty"`
	// IsPilot is true if the pod moves before the drain of its node, as the first of its workload.
	IsPilot bool `json:"pilot,omitempty"`

	// RunsOnce is true for a pod that may have no successor because its work is done.
	RunsOnce bool `json:"runsOnce,omitempty"`
	// Standby is true for a pod that ran without being ready, so that its successor only has to run.
	Standby bool `json:"standby,omitempty"`
	// Steady is true if the pod did not crash on its old node, or far less often than its successor does.
	Steady bool `json:"steady,omitempty"`
	// RestartsAtArrival are those of a successor that has been up before. WasPutBack is true if one has been sent to an old node.
	RestartsAtArrival int  `json:"restartsAtArrival,omitempty"`
	WasPutBack        bool `json:"putBack,omitempty"`
	// Generation is that of a custom resource at the eviction; 0 if it is not known.
	Generation int64 `json:"generation,omitempty"`
}

func (e *entry) hasMove(matches func(state) bool) bool {
	for _, m := range e.Moves {
		if matches(m.State) {
			return true
		}
	}

	return false
}

// A podSet has all pods that were created before a time, and some later ones. That keeps it small however many pods a workload has. It
// is never changed.
type podSet struct {
	Before time.Time          `json:"before,omitzero"`
	Later  map[types.UID]bool `json:"later,omitempty"`
}

// newPodSet returns the set of those pods for which include is true. It has no pod that is yet to be created.
func newPodSet(pods []*observedPod, include func(*observedPod) bool) *podSet {
	// Each API server stamps a pod by its own clock.
	const clockSkew = time.Minute

	s := &podSet{Later: map[types.UID]bool{}}
	for _, p := range pods {
		if p.created.After(s.Before) {
			s.Before = p.created
		}
	}
	for _, p := range pods {
		if !include(p) && p.created.Before(s.Before) {
			s.Before = p.created
		}
	}
	if !s.Before.IsZero() {
		s.Before = s.Before.Add(-clockSkew)
	}

	for _, p := range pods {
		if include(p) && !p.created.Before(s.Before) {
			s.Later[p.UID] = true
		}
	}

	return s
}

// has reports whether a pod is in the set. A nil set has all.
func (s *podSet) has(p *observedPod) bool {
	return s == nil || p.created.Before(s.Before) || s.Later[p.UID]
}

// clone returns a ledger that can be changed without changing l. A trial, a canary and a set of pods are only ever replaced.
func (l *ledger) clone() *ledger {
	next := *l
	next.DaemonSets = maps.Clone(l.DaemonSets)
	next.CronJobs, next.KindsOfNodes = cloneEach(l.CronJobs), slices.Clone(l.KindsOfNodes)

	next.Entries = cloneEach(l.Entries)
	for _, e := range next.Entries {
		e.Moves, e.BackOnOldNodes, e.Arrivals = cloneEach(e.Moves), slices.Clone(e.BackOnOldNodes), maps.Clone(e.Arrivals)
	}

	return &next
}

func cloneEach[T any](all []*T) (copies []*T) {
	for _, item := range all {
		copies = append(copies, new(*item))
	}

	return copies
}

// restart leaves only the moves of missing pods to the next process.
func (l *ledger) restart() {
	for _, c := range l.CronJobs {
		c.Trial = nil
	}
	for _, e := range l.Entries {
		e.Moves = slices.DeleteFunc(e.Moves, func(m *move) bool { return !m.State.isAway() })
	}

	l.restartClocks()
}

// restartClocks begins each wait anew, since the operator may have fixed its cause while no process ran.
func (l *ledger) restartClocks() {
	l.FailedAt, l.DaemonSets = time.Time{}, nil
	for _, c := range l.CronJobs {
		c.clock = clock{}
	}

	for _, e := range l.Entries {
		for _, m := range e.Moves {
			m.Entered, m.clock = time.Time{}, clock{RestartsBefore: m.RestartsBefore}
		}
	}
}

// turnBack prepares the ledger for a rollback, in which other nodes are old. The pods that were moving need none of them.
func (l *ledger) turnBack() {
	l.restart()
	l.Rollback, l.CronJobs = true, nil

	for n, e := range l.Entries {
		l.Entries[n] = &entry{Workload: e.Workload, Ready: e.Ready, HasStandbys: e.HasStandbys, Capacity: e.Capacity}
		if at := slices.IndexFunc(e.Moves, (*move).isDown); at >= 0 {
			l.Entries[n].StillDownFrom = e.Moves[at].Node
		}
	}
}
