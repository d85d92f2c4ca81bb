// Package findings prints the findings of an audit with their fixes, alike in every command.
package findings

import (
	"fmt"
	"io"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

// PrintBlockers says for each blocker of a report what was seen and what to do. It leaves some to [PrintApplications].
func PrintBlockers(w io.Writer, width int, r audit.Report) {
	ofInstances, others := separateInstances(withoutApplications(r.Blockers()))
	if len(ofInstances)+len(others) > 0 {
		fmt.Fprintln(w, "\nBLOCKERS")
	}

	shown, omitted := audit.Abridge(others)
	for _, f := range groupSimilar(r.Cluster, shown) {
		console.PrintAdvice(w, width, f.ID, f.describe(), "fix: "+f.Next)
	}
	printOmitted(w, width, r, omitted)
	printInstances(w, width, ofInstances)
	printNote(w, width, r.MissingKopsNote(r.Blockers()))
}

// PrintWarnings lists some of a report's findings that are not blockers, with their severities and fixes.
func PrintWarnings(w io.Writer, width int, r audit.Report, warnings []audit.Finding) {
	ofInstances, others := separateInstances(withoutApplications(warnings))
	if len(ofInstances)+len(others) > 0 {
		fmt.Fprintln(w, "\nWARNINGS")
	}

	shown, omitted := audit.Abridge(others)
	grouped, severityWidth := groupSimilar(r.Cluster, shown), 0
	for _, f := range grouped {
		severityWidth = max(severityWidth, len(f.Severity))
	}
	for _, f := range grouped {
		paragraphs := []string{f.String()}
		if f.Blocks == audit.ToKops137 && f.ResolvedBy == audit.Unresolved {
			paragraphs[0] += " (blocks the upgrade to kOps 1.37)"
		}
		if f.Severity != Accepted {
			paragraphs = append(paragraphs, "fix: "+f.Next)
		}
		console.PrintAdvice(w, width, fmt.Sprintf("%s  %-*s", f.ID, severityWidth, f.Severity), paragraphs...)
	}
	printOmitted(w, width, r, omitted)
	printInstances(w, width, ofInstances)
	if r.MissingKopsNote(r.Blockers()) == "" {
		printNote(w, width, r.MissingKopsNote(warnings))
	}
}

func printNote(w io.Writer, width int, note string) {
	if note != "" {
		console.FoldRowsTo(w, [][]string{{note}}, width)
	}
}

// ExplainCommand returns the command that prints a finding's page.
func ExplainCommand(f audit.Finding) shell.Line { return shell.Command("muster explain %s", f.ID) }

// Rows returns the ID, the severity and the observation of findings, for a table.
func Rows(clusterName string, findings []audit.Finding) [][]string {
	return lists.Map(groupSimilar(clusterName, findings), func(f similarFindings) []string { return []string{f.ID, string(f.Severity), f.String()} })
}

// Accepted is shown in place of the severity of an accepted finding.
const Accepted audit.Severity = "accepted"

// similarFindings are findings that differ only in their subject.
type similarFindings struct {
	audit.Finding
	subjects []string
}

// groupSimilar merges findings that differ only in subject, in order. It omits the cluster and subjects in the text.
func groupSimilar(clusterName string, findings []audit.Finding) (all []similarFindings) {
	at := map[audit.Finding]int{}
	for _, f := range findings {
		subject, isNamed := f.Subject, f.NamesSubject()
		if f.Accepted != nil {
			f.Severity = Accepted
			f.Observed += fmt.Sprintf(" (accepted until %s: %s)", f.Accepted.LastDay(), f.Accepted.Reason)
		}
		f.Subject, f.Values, f.Accepted = "", "", nil
		i, seen := at[f]
		if !seen {
			i, at[f] = len(all), len(all)
			all = append(all, similarFindings{Finding: f})
		}
		if subject != clusterName && !isNamed {
			all[i].subjects = append(all[i].subjects, subject)
		}
	}
	return all
}

func (f similarFindings) String() string {
	if len(f.subjects) == 0 {
		return f.Observed
	}
	return strings.Join(f.subjects, ", ") + ": " + f.Observed
}

// describe returns the findings' title and observation; for upgrade findings only the latter, a full sentence.
func (f similarFindings) describe() string {
	if f.IsAboutUpgrade() {
		return f.String()
	}
	return f.Title + ": " + f.String()
}
