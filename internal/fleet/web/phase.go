package web

import (
	"slices"

	"github.com/muster-dev/muster/internal/fleet/inventory"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/show/report"
)

// kind classifies clusters by the attention they need, the most urgent first. Each has a color and a filter.
type kind int

const (
	urgent kind = iota // its run has stopped, and the cluster gets worse or stays down until somebody acts
	needsAttention
	migrating
	blocked
	readyToMigrate
	unknown
	migrated // its run is done, and no later audit is conclusive
	ready
	kinds
)

// String returns the status of a cluster.
func (k kind) String() string {
	return [kinds]string{"urgent", "needs attention", "migrating", inventory.Blocked.String(), inventory.ReadyToMigrate.String(), "unknown", "migrated", inventory.Ready.String()}[k]
}

// class returns the CSS class for clusters of this status.
func (k kind) class() string {
	return [kinds]string{"urgent", "needs-you", "moving", "stuck", "can-go", "unknown", "crossed", "ready"}[k]
}

// phase is a cluster's status, from its audit and its journal together.
type phase struct {
	kind   kind
	word   string
	detail string // its current activity, what it waits for, or its blocker
	next   string // the words of the command to type next, without the cluster; a run's account has its own
}

// phase returns a cluster's status. failed is why its wave gave up on it, if it did.
func (m clusterState) phase(failed string) phase {
	done := m.run != nil && m.run.state.State == journal.StateDone
	switch {
	case m.readError != "" && m.isInProgress() && m.run.stop.Urgent: // nothing shows that it has ended
		return phase{urgent, inventory.Unreadable.String(), m.readError, "status"}
	case m.readError != "":
		return phase{unknown, inventory.Unreadable.String(), m.readError, "status"}
	case m.isInProgress():
		return m.run.phase()
	case done && (m.isAuditOutdated() || m.Status == inventory.Unknown):
		return phase{migrated, migrated.String(), m.run.migration.FormatTransition("→") + ", " + m.run.state.Progress, ""}
	case m.Status == inventory.Ready:
		return phase{kind: ready, word: ready.String()}
	case failed != "" && !done:
		return phase{kind: needsAttention, word: "failed", detail: failed}
	case m.Status == inventory.ReadyToMigrate:
		return phase{readyToMigrate, readyToMigrate.String(), m.Remark(), "migrate"}
	case m.Status == inventory.InProgress: // until its journal has been read
		return phase{migrating, migrating.String(), m.Blocker, "status"}
	case m.Status == inventory.Blocked:
		return phase{blocked, blocked.String(), m.Blocker, "audit cluster"}
	case m.lab || m.Name == "":
		return phase{kind: unknown, word: m.Status.String(), detail: m.Blocker}
	}
	return phase{unknown, m.Status.String(), m.Blocker, "audit cluster"}
}

// isInProgress reports whether the cluster has a run with something left to do.
func (m clusterState) isInProgress() bool { return m.run != nil && !m.run.state.State.Final() }

// phase returns the status of a cluster whose run is unfinished.
func (r *run) phase() phase {
	p := phase{kind: needsAttention, word: r.state.State.String(), detail: r.headline}
	switch {
	case r.stop.Urgent:
		p.kind = urgent
	case r.state.State.Active() && r.state.Outage == nil:
		p.kind = migrating
	}

	return p
}

// currentAction returns the run's latest action; ok is false if there is none or it is done.
func (r *run) currentAction() (last report.MigrationAction, ok bool) {
	for _, s := range r.migration.Steps {
		for _, a := range s.Actions {
			if !a.Ended.Before(last.Ended) {
				last = a
			}
		}
	}
	return last, r.Begun && last.ID != "" && last.Result != report.StepDone
}

// latestGates returns the last n gate results, newest first.
func (r *run) latestGates(n int) (all []report.GateResult) {
	for _, s := range r.migration.Steps {
		all = append(all, s.Preconditions...)
		for _, a := range s.Actions {
			all = append(all, a.Gates...)
		}
	}
	slices.Reverse(all)
	slices.SortStableFunc(all, func(a, b report.GateResult) int { return b.At.Compare(a.At) })
	return all[:min(n, len(all))]
}

// fact returns the value that the run last observed for the property what of a subject; empty if there is none.
func (r *run) fact(subject, what string) string {
	found, _ := lists.Find(r.facts, func(f plan.Fact) bool { return f.Subject == subject && f.What == what })
	return found.Value
}
