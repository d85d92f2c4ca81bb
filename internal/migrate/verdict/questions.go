package verdict

import (
	"context"
	"slices"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/change/remedy"
	"github.com/muster-dev/muster/internal/shell"
)

// A Question is about changes that the operator can keep an update from making, or agree to. Several are in one question if they
// have the same fix, or if they have none and are edits of one object in the cluster.
type Question struct {
	Findings []audit.Finding
	// Edit is the command that keeps today's state, or else LeaveAlone is the type of resource for a lifecycle override that does. Both
	// are zero if no fix has passed its trial.
	Edit       shell.Line
	LeaveAlone string
	// Remarks say why other fixes have failed, one sentence each.
	Remarks []string
	// CanChange is false if the cloud would refuse the change.
	CanChange bool
	// Save is the command that saves an object in the cluster before an update overwrites it; zero for any other change.
	Save shell.Line

	fix *remedy.Fix
}

// CanKeep reports whether Muster can keep today's state.
func (q Question) CanKeep() bool { return q.fix != nil }

func (q Question) hasSameAnswers(other Question) bool {
	if q.CanKeep() || other.CanKeep() {
		return q.CanKeep() && other.CanKeep() && q.fix.Is(*other.fix)
	}
	return !q.Save.IsZero() && q.Save == other.Save
}

// Questions returns the blockers as questions. It returns none unless answers can end all of them.
func (v Verdict) Questions() (all []Question) {
	if len(v.Unread) > 0 || v.Report.ByHand || v.Report.Run != nil {
		return nil
	}
	for _, f := range v.Blockers {
		q := Question{Findings: []audit.Finding{f}, CanChange: true}
		if b, ok := lists.Find(v.blockers, func(b *remedy.Blocker) bool { return b.Checksum() == f.Values }); ok {
			q.fix, q.Remarks, q.CanChange = b.Fix, describeFailures(b), !b.IsImpossible()
			q.Save = b.SaveCommand(v.Input.Shell())
			if b.NodeSetting != nil {
				q.Remarks = append(q.Remarks, describeLoss(b.Change)...)
			}
		}
		switch i := slices.IndexFunc(all, q.hasSameAnswers); {
		case !f.IsChoice, !q.CanKeep() && !q.CanChange:
			return nil
		case i >= 0:
			all[i].Findings, all[i].Remarks = append(all[i].Findings, f), lists.Union(all[i].Remarks, q.Remarks)
			all[i].CanChange = all[i].CanChange && q.CanChange
			continue
		case q.CanKeep() && q.fix.Edit != nil:
			q.Edit = q.fix.Edit.Command(v.Input.Shell())
		case q.CanKeep():
			q.LeaveAlone = q.fix.LeaveAlone
		}
		all = append(all, q)
	}
	return all
}

// describeLoss returns the remarks about a setting of nodes.
func describeLoss(c drift.Change) (sentences []string) {
	if c.NodeSetting.Obstacle != "" {
		sentences = append(sentences, "To avoid that, stop, and "+c.NodeSetting.Obstacle)
	}

	return append(sentences, consequenceOf(c))
}

// Keep returns what keeps today's state for some of the verdict's questions: a draft of the state store with their edits, and their
// lifecycle overrides. It changes nothing.
func (v Verdict) Keep(ctx context.Context, st store.Store, questions []Question) (edited store.Store, overrides string, err error) {
	fixes := lists.Map(questions, func(q Question) remedy.Fix { return *q.fix })
	for _, args := range editsOf(fixes) {
		if st, err = preview.Edit(ctx, v.editor, st, v.Input.Spec.Name, args); err != nil {
			return nil, "", err
		}
	}
	return st, overridesOf(fixes), nil
}
