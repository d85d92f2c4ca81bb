package findings

import (
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
)

// A Summary is one sentence about the warnings that have the same ID, for an operator who is about to start a migration.
type Summary struct {
	ID string
	// Severity says how much it matters to that decision, which may be more than it matters to an audit.
	Severity audit.Severity
	Text     string
}

// summaryLeads replace the titles of warnings about something that a migration cannot undo.
var summaryLeads = map[string]string{
	"MU705": "Unapplied edits are applied too",
	"MU712": "There is no usable etcd backup",
	"MU751": "An update also changes",
}

// Summarize returns the summaries of some of a report's warnings. Each IAM policy that loses permissions has its own.
func Summarize(r audit.Report, warnings []audit.Finding, lostActions map[string][]string) (all []Summary) {
	for _, f := range groupSimilar(r.Cluster, slices.DeleteFunc(slices.Clone(warnings), audit.Finding.IsAboutLostPermissions)) {
		i := slices.IndexFunc(all, func(s Summary) bool { return s.ID == f.ID })
		switch lead, cannotBeUndone := summaryLeads[f.ID]; {
		case i >= 0: // findings are sorted by severity
			all[i].Text += "; " + f.String()
		case cannotBeUndone:
			all = append(all, Summary{f.ID, audit.High, lead + ": " + strings.Replace(f.String(), "an update would", "it would", 1)})
		default:
			all = append(all, Summary{f.ID, f.Severity, humanize.Capitalize(f.Title) + ": " + f.String()})
		}
	}
	lost := slices.DeleteFunc(slices.Clone(warnings), func(f audit.Finding) bool { return !f.IsAboutLostPermissions() })
	return append(all, lists.Map(lost, func(f audit.Finding) Summary {
		s, role := Summary{ID: f.ID, Severity: audit.Low}, "The IAM policy "+f.Subject
		switch f.Subject {
		case "nodes." + r.Cluster: // which most pods can use
			s.Severity, role = audit.Medium, "The workers' role"
		case "masters." + r.Cluster:
			role = "The control plane's role"
		}
		s.Text = role + " loses " + strings.Join(lostActions[f.Subject], ", ")
		return s
	})...)
}
