package runstate

import (
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// ClusterState is what a run knows about the health of a cluster that it leaves unfinished.
type ClusterState string

// The states. [ClusterState.String] describes each.
const (
	EtcdDataLost         ClusterState = "etcd-data-lost"
	KeysChanged          ClusterState = "keys-changed"
	APIDown              ClusterState = "api-down"
	APIUnreachable       ClusterState = "api-unreachable"
	EtcdDown             ClusterState = "etcd-down"
	ControlPlaneDegraded ClusterState = "control-plane-degraded"
	NodesClosed          ClusterState = "nodes-closed"
	UpdateIncomplete     ClusterState = "update-incomplete"
	WorkersCannotJoin    ClusterState = "workers-cannot-join"
	WorkloadDown         ClusterState = "workload-down"
	PodsReleased         ClusterState = "pods-released"
	ManualStep           ClusterState = "manual-step"
	Stable               ClusterState = "stable"
)

// ClusterStates returns all states, the worst first.
func ClusterStates() []ClusterState {
	return []ClusterState{
		EtcdDataLost, KeysChanged, APIDown, APIUnreachable, EtcdDown, ControlPlaneDegraded, NodesClosed, WorkersCannotJoin,
		UpdateIncomplete, WorkloadDown, PodsReleased, ManualStep, Stable,
	}
}

func (s ClusterState) isWorseThan(other ClusterState) bool {
	return slices.Index(ClusterStates(), s) < slices.Index(ClusterStates(), other)
}

// IsUrgent reports whether the cluster gets worse, or stays down, while nobody acts.
func (s ClusterState) IsUrgent() bool { return s != ManualStep && s != Stable }

// String says why the state is urgent, or why it is not.
func (s ClusterState) String() string {
	return map[ClusterState]string{
		EtcdDataLost:         "etcd has lost data, and every write makes that harder to repair",
		KeysChanged:          "a key, a secret or a volume of etcd has changed, so a new node may not work with the running ones",
		APIDown:              "the API was down when Muster last checked, although pods on workers keep running",
		APIUnreachable:       "the API did not answer when Muster last checked, so it may be down",
		EtcdDown:             "the API server could not reach etcd when Muster last checked, so requests fail",
		ControlPlaneDegraded: "a control-plane node may be down, and one more failure can take the API down",
		NodesClosed:          "some nodes may take no new pods, because Muster has tainted them",
		UpdateIncomplete:     "the update may be incomplete, so new nodes may be unable to join",
		WorkersCannotJoin:    "a new worker has not become a working node, and every worker that is launched from now on is like it",
		WorkloadDown:         "a workload has not got back the pods that Muster has evicted",
		PodsReleased:         "Muster has left pods outside their ReplicaSets, so deployments are unreliable",
		ManualStep:           "the run waits for a step that you perform",
		Stable:               "no node depends on the muster process",
	}[s]
}

// StateNote is the detail of a note with the result [ResultClusterState].
type StateNote struct {
	journal.NoteDetail
	State ClusterState `json:"state"`
	// Ended means that the cluster has left the state.
	Ended bool `json:"ended,omitempty"`
}

// Origin is the step and the action in which a state began, as the journal names them.
type Origin struct{ Step, Action string }

// trackStates updates p.States with an entry that is about to be applied.
func (p *Position) trackStates(f plan.File, e journal.Entry) error {
	set := func(state ClusterState, holds bool) {
		if _, held := p.States[state]; holds && !held {
			p.States[state] = Origin{e.Step, e.Action}
		} else if !holds {
			delete(p.States, state)
		}
	}
	replacesControlPlane := p.StepInProgress().Replaces() == cluster.RoleControlPlane
	switch {
	case e.Kind == journal.Note && e.Result == ResultClusterState:
		var note StateNote
		err := e.Decode(&note)
		set(note.State, !note.Ended)
		return err
	case e.Kind == journal.Begun:
		set(ManualStep, false) // until the new process asks for one
	case e.Kind == journal.Note && e.Result == ResultTerminating && replacesControlPlane:
		set(ControlPlaneDegraded, true)
	case replacesControlPlane && (isValidation(e) || e.Kind == journal.Outcome && e.Result == ResultDone):
		set(ControlPlaneDegraded, false)
	case !p.RecordsStates && e.Action != "" && (e.Kind == journal.Intent || e.Kind == journal.Outcome):
		// A journal without states tells only which action is unfinished.
		isCutShort := !slices.Contains([]string{ResultDone, EndedWaiting, EndedPaused}, e.Result)
		set(ManualStep, e.Result == EndedWaiting)
		if p.StepInProgress().ChangesTemplates() != "" {
			set(UpdateIncomplete, isCutShort)
		} else if replacesControlPlane && !f.Problem.LaunchesSuccessorFirst() {
			set(ControlPlaneDegraded, isCutShort)
		}
	}
	return nil
}

// isValidation reports whether an entry says that the cluster has passed validation after a replacement.
func isValidation(e journal.Entry) bool {
	var check journal.GateDetail
	return e.Kind == journal.Gate && e.Result == string(journal.Pass) && e.Decode(&check) == nil && check.Name == ValidationGate
}

// endStatesOfStep ends the states that do not outlast a step, which has just finished. What is wrong with the launch templates
// before a rollback lasts until that has restored them all.
func (p *Position) endStatesOfStep(key string) {
	delete(p.States, ManualStep)
	restores := func(s plan.Planned) bool { return s.ID.Restores() != "" }
	areRestored := !slices.ContainsFunc(p.Pass.Steps[p.Pass.Done:], restores)
	for _, state := range []ClusterState{UpdateIncomplete, WorkersCannotJoin} {
		if p.States[state].Step == key || areRestored {
			delete(p.States, state)
		}
	}
}

// worstState returns the state that decides how urgent a stop is.
func (p *Position) worstState() ClusterState {
	for _, state := range ClusterStates() {
		if _, holds := p.States[state]; holds || state == APIDown && p.Outage != nil {
			return state
		}
	}
	return Stable
}
