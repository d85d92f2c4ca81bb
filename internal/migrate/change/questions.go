package change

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

// Questions returns the audit's blockers as questions. It returns none unless answers can end all of them.
func (f Forecast) Questions(blockers []audit.Finding, t shell.Target) (all []Question) {
	for _, finding := range blockers {
		q := f.questionAbout(finding, t)
		hasAnAnswer := q.CanKeep() || q.CanChange
		if !finding.IsChoice || !hasAnAnswer {
			return nil
		}

		i := slices.IndexFunc(all, q.hasSameAnswers)
		if i < 0 {
			all = append(all, q)
			continue
		}
		all[i].Findings = append(all[i].Findings, finding)
		all[i].Remarks = lists.Union(all[i].Remarks, q.Remarks)
		all[i].CanChange = all[i].CanChange && q.CanChange
	}
	return all
}

func (f Forecast) questionAbout(finding audit.Finding, t shell.Target) Question {
	q := Question{Findings: []audit.Finding{finding}, CanChange: true}
	b, isChange := lists.Find(f.blockers, func(b *remedy.Blocker) bool { return b.Checksum() == finding.Values })
	if !isChange {
		return q
	}

	q.fix, q.Remarks, q.CanChange, q.Save = b.Fix, describeFailures(b), !b.IsImpossible(), b.SaveCommand(t)
	if b.NodeSetting != nil {
		q.Remarks = append(q.Remarks, describeLoss(b.Change)...)
	}

	switch {
	case b.Fix == nil:
	case b.Fix.Edit != nil:
		q.Edit = b.Fix.Edit.Command(t)
	default:
		q.LeaveAlone = b.Fix.LeaveAlone
	}
	return q
}

// describeLoss returns the remarks about a setting of nodes.
func describeLoss(c drift.Change) (sentences []string) {
	if c.NodeSetting.Obstacle != "" {
		sentences = append(sentences, "To avoid that, stop, and "+c.NodeSetting.Obstacle)
	}

	return append(sentences, consequenceOf(c))
}

// Keep returns what keeps today's state for some of the forecast's questions: a draft of the state store with their edits, and their
// lifecycle overrides. It changes nothing.
func (f Forecast) Keep(ctx context.Context, st store.Store, cluster string, questions []Question) (edited store.Store, overrides string, err error) {
	fixes := lists.Map(questions, func(q Question) remedy.Fix { return *q.fix })
	for _, args := range editsOf(fixes) {
		st, err = preview.Edit(ctx, f.editor, st, cluster, args)
		if err != nil {
			return nil, "", err
		}
	}
	return st, overridesOf(fixes), nil
}
