package runstate

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// Stop says how an unfinished run has left the cluster. It follows from the plan and the journal alone, since the cluster may be
// unobservable.
type Stop struct {
	// Risk says why the cluster must not stay as it is; empty if it may.
	Risk string
	// Sentences say whether the stop is urgent, what state the nodes are in, and what not to do meanwhile.
	Sentences []string
}

// IsUrgent reports whether the operator has to continue or roll back at once.
func (s Stop) IsUrgent() bool { return s.Risk != "" }

func (s Stop) String() string { return strings.Join(s.Sentences, "\n") }

// The risks that make a stop urgent.
const (
	RiskAPIDown      = "the API was down when Muster last checked, although pods on workers keep running"
	RiskUpdate       = "the update may be incomplete, so new nodes may be unable to join"
	RiskControlPlane = "a control-plane node may be down, and one more failure can take the API down"
)

// Stop describes the cluster as the run leaves it if it goes no further. It is zero if the run has not begun, or is over.
func (r Record) Stop() Stop {
	at, err := Replay(r.Plan, r.Entries)
	if err != nil || at.Pass.Number == 0 || at.FinalResult() != "" {
		return Stop{}
	}
	s := Stop{Risk: r.risk(at)}
	s.Sentences = slices.Concat([]string{r.describeUrgency(at, s.Risk)}, r.describeNodes(at), restrictions(r.Plan.Problem))
	return s
}

func (r Record) risk(at Position) string {
	step := at.StepInProgress()
	last := r.lastEntry(func(e journal.Entry) bool { return e.Action != "" && e.Kind != journal.Note })
	switch {
	case at.Outage != nil:
		return RiskAPIDown
	case at.SuccessorInDoubt:
		return RiskControlPlane
	case r.inheritsIncompleteUpdate(at):
		return RiskUpdate
	case len(at.Open) == 0, last.Result == EndedWaiting:
	case last.Result == EndedPaused: // a roll pauses only between replacements
	case step.ChangesTemplates() != "":
		return RiskUpdate
	case step.Replaces() == cluster.RoleControlPlane && (!r.Plan.Problem.LaunchesSuccessorFirst() || at.LastTerminated.Terminated != ""):
		return RiskControlPlane
	}
	return ""
}

// inheritsIncompleteUpdate reports whether a rollback has yet to restore the launch templates after an update that did not finish.
func (r Record) inheritsIncompleteUpdate(at Position) bool {
	restores := func(s plan.Planned) bool { return s.ID.Restores() != "" }
	if at.Pass.Direction != journal.Back || !slices.ContainsFunc(at.Pass.Steps[at.Pass.Done:], restores) {
		return false
	}
	begun := slices.IndexFunc(r.Entries, func(e journal.Entry) bool {
		var b journal.BegunDetail
		return e.Kind == journal.Begun && e.Decode(&b) == nil && b.Pass == at.Pass.Number
	})
	return Record{Plan: r.Plan, Entries: r.Entries[:begun]}.Stop().Risk == RiskUpdate
}

func (r Record) describeUrgency(at Position, risk string) string {
	awaitsOperator := len(at.Open) > 0 && r.lastEntry(func(e journal.Entry) bool { return e.Kind == journal.Outcome }).Result == EndedWaiting
	switch {
	case risk == "" && awaitsOperator:
		return "This is not urgent until you begin the manual step. Once you have, finish it."
	case risk == "":
		return "This is not urgent: no node depends on the muster process."
	case risk == RiskAPIDown: // whether to wait or to roll back depends on the successor
		return "THIS IS URGENT: " + risk + "."
	case at.Pass.Direction == journal.Forward && CanRollBack(r.Plan, at.Reached):
		return "THIS IS URGENT: " + risk + ". Continue or roll back now."
	}
	return "THIS IS URGENT: " + risk + ". Continue now."
}

// describeNodes says how many nodes were replaced, and what has become of those whose replacement is unfinished.
func (r Record) describeNodes(at Position) []string {
	sentences := []string{fmt.Sprintf("The %s has replaced %s so far.", at.Pass.Direction.Label(), CountReplaced(r.Plan, at.Pass, r.Entries))}
	var roll journal.OutcomeDetail
	if e := r.lastEntry(func(e journal.Entry) bool { return e.Action == RollID && e.Kind != journal.Note }); e.Kind == journal.Outcome {
		_ = e.Decode(&roll) // without it, the state of the nodes counts as unknown
	}
	var terminated, unknown, detached, returned []string
	for _, a := range at.OpenReplacements() {
		switch {
		case roll.Cleanup != nil && slices.Contains(roll.Cleanup.Detached, a.Node):
			detached = append(detached, a.Node)
		case at.Terminating[a.Node]:
			terminated = append(terminated, a.Node)
		case roll.Cleanup == nil:
			unknown = append(unknown, a.Node)
		default:
			returned = append(returned, a.Node)
		}
	}
	add := func(nodes []string, sentence string) {
		const most = 5
		them := "them"
		if len(nodes) == 1 {
			them = "it"
		}
		if more := len(nodes) - most; more > 0 {
			nodes = append(nodes[:most], "and "+humanize.Thousands(more)+" more")
		}
		if len(nodes) > 0 {
			sentences = append(sentences, strings.NewReplacer("NODES", strings.Join(nodes, ", "), "THEM", them).Replace(sentence))
		}
	}
	add(terminated, "Muster has asked the cloud to terminate NODES, and has not finished replacing THEM.")
	add(returned, "Muster has returned NODES to service.")
	add(detached, "Muster has uncordoned NODES, but left THEM detached from the instance group.")
	add(unknown, "Muster may have left NODES cordoned or detached.")
	if len(detached)+len(unknown) > 0 {
		sentences = append(sentences, "Do not repair that by hand. Continuing or rolling back repairs it.")
	}
	return sentences
}

// restrictions returns what the operator must not do while a run is unfinished.
func restrictions(p plan.Problem) []string {
	switch p.Via {
	case plan.Lab:
		return nil
	case plan.Kops:
		return []string{"Do not run kops update or your pipelines until the run has ended."}
	}
	return []string{"Do not run kops update or your pipelines until the run has ended, except as Muster tells you to."}
}

// lastEntry returns the last entry that matches; zero if none does.
func (r Record) lastEntry(matches func(journal.Entry) bool) journal.Entry {
	return stateInput{entries: r.Entries}.lastEntryMatching(matches)
}
