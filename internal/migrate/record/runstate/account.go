package runstate

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/shell"
)

// ResultDecisions is the result of a [DecisionNote].
const ResultDecisions = "decisions"

// OverridesFlag is the flag that names the types of resources which a run's updates leave alone.
const OverridesFlag = "lifecycle-overrides"

// A Decision is about one thing that an update would change. It has no value that may be secret.
type Decision struct {
	// Subject is a resource, an object in the cluster, or a spec. Field is empty if the decision is about all of it.
	Subject string `json:"subject"`
	Field   string `json:"field,omitempty"`
	// Change is what the operator was told of a change that is given up.
	Change string `json:"change,omitempty"`
	// Destroys names what ends with a node, such as "the data of shop/statefulset/db". It is empty for a change that an update makes.
	Destroys string `json:"destroys,omitempty"`
	// Reason is the operator's, from the acceptance of a finding.
	Reason string `json:"reason,omitempty"`
}

// A SavedObject is a copy of an object in the cluster, from before an update undid an edit of it.
type SavedObject struct {
	// Object is KIND/NAMESPACE/NAME, or KIND/NAME.
	Object string `json:"object"`
	// Copy identifies the copy; see [SavedKey].
	Copy string    `json:"copy"`
	At   time.Time `json:"at"`
}

// SavedKey returns the key of a copy. An object may be a Secret, or have one in any field, so the key has a folder named secrets: the
// read-only policy of every release denies reading below any such folder.
func SavedKey(cluster, run, name string) string {
	return Key(cluster, run, path.Join("secrets", name+".json"))
}

// Decisions are what the operator has kept, and given up.
type Decisions struct {
	// Kept are the fields of the spec that Muster has edited to keep today's state. No rollback undoes those edits.
	Kept []Decision `json:"kept,omitempty"`
	// MadeAgain are the edits of add-ons that the run makes again after each update. One that is given up later is no longer among them.
	MadeAgain []Decision `json:"madeAgain,omitempty"`
	// GivenUp are the changes that updates make, although the migration does not need them or they may do harm.
	GivenUp []Decision `json:"givenUp,omitempty"`
	// Saved has the copies of each object in the order in which they were made.
	Saved []SavedObject `json:"saved,omitempty"`
}

// IsZero reports whether nothing was decided.
func (d Decisions) IsZero() bool {
	return len(d.Kept)+len(d.MadeAgain)+len(d.GivenUp)+len(d.Saved) == 0
}

// Without returns the decisions that some earlier ones lack.
func (d Decisions) Without(earlier Decisions) (rest Decisions) {
	for _, kept := range d.Kept {
		if !slices.Contains(earlier.Kept, kept) {
			rest.Kept = lists.Union(rest.Kept, []Decision{kept})
		}
	}

	for _, edit := range d.MadeAgain {
		if !slices.Contains(earlier.MadeAgain, edit) {
			rest.MadeAgain = lists.Union(rest.MadeAgain, []Decision{edit})
		}
	}

	for _, given := range d.GivenUp {
		isSame := func(other Decision) bool { return other.Subject == given.Subject && other.Change == given.Change }
		if !slices.ContainsFunc(earlier.GivenUp, isSame) {
			rest.GivenUp = lists.Union(rest.GivenUp, []Decision{given})
		}
	}

	latest := map[string]string{}
	for _, saved := range earlier.Saved {
		latest[saved.Object] = saved.Copy
	}
	for _, saved := range d.Saved {
		if latest[saved.Object] != saved.Copy {
			rest.Saved = append(rest.Saved, saved)
		}
	}
	return rest
}

// A DecisionNote is the detail of a note that adds to a run's [Account].
type DecisionNote struct {
	journal.NoteDetail
	Decisions
}

// NewDecisionNote returns the note of some decisions.
func NewDecisionNote(d Decisions) DecisionNote {
	var parts []string
	if len(d.Kept) > 0 {
		parts = append(parts, "kept "+nameAll(d.Kept, 0))
	}
	if len(d.MadeAgain) > 0 {
		parts = append(parts, "kept in the cluster "+nameAll(d.MadeAgain, 0))
	}
	if len(d.GivenUp) > 0 {
		parts = append(parts, "gave up "+nameAll(d.GivenUp, 0))
	}
	if len(d.Saved) > 0 {
		parts = append(parts, "saved "+strings.Join(d.SavedObjects(), ", "))
	}
	return DecisionNote{journal.NoteDetail{What: strings.Join(parts, "; ")}, d}
}

// Destroyed returns those of the things given up that end with their nodes.
func (d Decisions) Destroyed() []Decision {
	return slices.DeleteFunc(slices.Clone(d.GivenUp), func(given Decision) bool { return given.Destroys == "" })
}

// Changed returns the other things given up, which updates change.
func (d Decisions) Changed() []Decision {
	return slices.DeleteFunc(slices.Clone(d.GivenUp), func(given Decision) bool { return given.Destroys != "" })
}

// SavedObjects names each object that has a copy.
func (d Decisions) SavedObjects() (names []string) {
	for _, saved := range d.Saved {
		names = lists.Union(names, []string{saved.Object})
	}
	return names
}

// An Account is all that the operator has decided about the changes of a run. The last screen and the report show it.
type Account struct {
	Decisions
	// LeftAlone are the types of resources that the migration's updates leave alone, and that the operator's next update does not.
	LeftAlone []string `json:"leftAlone,omitempty"`
	// Updated means that an update has begun. Until then, all that updates change is still in place.
	Updated bool `json:"updated"`
}

// IsZero reports whether the account has nothing to show.
func (a Account) IsZero() bool { return a.Decisions.IsZero() && len(a.LeftAlone) == 0 }

// AccountOf returns the account of a run from its journal.
func AccountOf(entries []journal.Entry) (a Account) {
	for _, e := range entries {
		var start journal.BegunDetail
		var decided DecisionNote
		var state StateNote
		switch {
		case e.Kind == journal.Begun && e.Decode(&start) == nil && start.Direction == journal.Forward:
			a.LeftAlone = leftAloneBy(start.Flags)
		case e.Kind != journal.Note:
		case e.Result == ResultDecisions && e.Decode(&decided) == nil:
			a.add(decided.Decisions)
		case e.Result == ResultClusterState && e.Decode(&state) == nil:
			a.Updated = a.Updated || state.State == UpdateIncomplete || state.State == ManualStep
		}
	}
	return a
}

func (a *Account) add(later Decisions) {
	for _, given := range later.GivenUp {
		a.MadeAgain = slices.DeleteFunc(a.MadeAgain, func(d Decision) bool { return d.Subject == given.Subject && d.Field == given.Field })
	}

	a.Kept = append(a.Kept, later.Kept...)
	a.MadeAgain = append(a.MadeAgain, later.MadeAgain...)
	a.GivenUp = append(a.GivenUp, later.GivenUp...)
	a.Saved = append(a.Saved, later.Saved...)
}

func leftAloneBy(flags []journal.Flag) []string {
	flag, _ := lists.Find(flags, func(f journal.Flag) bool { return f.Name == OverridesFlag })
	return kops.LeftAlone(strings.Join(flag.Values, ","))
}

// MostOnAScreen is how many subjects each sentence of an account names on a screen. Only the report has all.
const MostOnAScreen = 2

// Lines returns whole sentences that name what was kept and what was given up. Each names at most some subjects, or all with 0.
func (a Account) Lines(most int) (lines []string) {
	if len(a.Kept) > 0 {
		lines = append(lines, "Kept in the spec, also after a rollback: "+nameAll(a.Kept, most)+".")
	}
	if len(a.MadeAgain) > 0 {
		lines = append(lines, "Kept in the cluster: "+nameAll(a.MadeAgain, most)+". After the run, kOps's next change of the add-on can undo that.")
	}
	if len(a.LeftAlone) > 0 {
		lines = append(lines, "Kept until your own next kops update: all resources of the type "+strings.Join(a.LeftAlone, ", ")+".")
	}

	if destroyed := a.Destroyed(); len(destroyed) > 0 {
		lines = append(lines, "Lost for good with the nodes that the run replaces: "+nameAll(destroyed, most)+".")
	}

	switch changed := a.Changed(); {
	case len(changed) == 0:
	case a.Updated:
		lines = append(lines, "Given up: "+nameAll(changed, most)+".")
	default:
		lines = append(lines, "Given up, but still in place, since no update has run: "+nameAll(changed, most)+".")
	}
	return lines
}

// Reminder returns a line with the command that gets the saved objects, once an update may have undone their edits; else none. That is
// all that a screen says of the account during a run.
func (a Account) Reminder(t shell.Target, run string) []string {
	if !a.HasEditsToRestore() {
		return nil
	}

	return []string{a.DescribeSaved() + " " + SavedEditsCommand(t, run).String()}
}

// HasEditsToRestore reports whether an update may have undone an edit of a saved object, which the run does not make again.
func (a Account) HasEditsToRestore() bool { return a.Updated && len(a.objectsToRestore()) > 0 }

// objectsToRestore returns the saved objects with an edit that the run does not make again.
func (a Account) objectsToRestore() []string {
	return slices.DeleteFunc(a.SavedObjects(), func(object string) bool {
		isAboutIt := func(d Decision) bool { return d.Subject == object }
		return slices.ContainsFunc(a.MadeAgain, isAboutIt) && !slices.ContainsFunc(a.GivenUp, isAboutIt)
	})
}

// DescribeSaved returns the words that lead up to [SavedEditsCommand].
func (a Account) DescribeSaved() string {
	if !a.HasEditsToRestore() {
		return "No edit has to be made again. To get " + humanize.Count(len(a.SavedObjects()), "saved object") + ":"
	}

	return "To make your edits of " + humanize.Count(len(a.objectsToRestore()), "saved object") + " again:"
}

// SavedEditsCommand returns the command that gets the objects which a run has saved. It still works once another run has begun.
func SavedEditsCommand(t shell.Target, run string) shell.Line {
	return t.Muster("reconcile saved-edits").Add("--run %s", run)
}

// mostFields is how many fields of one subject a sentence names.
const mostFields = 2

// Name returns what a decision is about, such as "data.mtu of ConfigMap/kube-system/cilium-config".
func (d Decision) Name() string { return nameAll([]Decision{d}, 0) }

// nameAll names the first subjects of some decisions with their fields, or all with 0.
func nameAll(decisions []Decision, most int) string {
	var subjects []string
	fields := map[string][]string{}
	for _, d := range decisions {
		subjects = lists.Union(subjects, []string{cmp.Or(d.Destroys, d.Subject)})
		if d.Field != "" {
			fields[d.Subject] = lists.Union(fields[d.Subject], []string{d.Field})
		}
	}

	var names []string
	for _, subject := range subjects[:min(len(subjects), cmp.Or(most, len(subjects)))] {
		switch own := fields[subject]; {
		case len(own) == 0:
			names = append(names, subject)
		case len(own) > mostFields && most > 0:
			names = append(names, humanize.Count(len(own), "field")+" of "+subject)
		default:
			names = append(names, strings.Join(own, ", ")+" of "+subject)
		}
	}

	if more := len(subjects) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %s more in the report", humanize.Thousands(more)))
	}
	return strings.Join(names, "; ")
}
