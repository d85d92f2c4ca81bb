package auditcmd

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
)

// auditTable prints the verdict, the blockers and what to expect, then the details. It ends with the verdict again and what
// to type next, which stay on the screen.
func auditTable(s console.Streams, r audit.Report, o auditOptions) error {
	var page bytes.Buffer
	section := func(title string, rows [][]string) {
		if len(rows) > 0 {
			fmt.Fprintf(&page, "\n%s\n", title)
			console.FoldRowsTo(&page, rows, s.Width())
		}
	}
	var staying, going []audit.Finding
	for _, f := range r.Findings {
		switch {
		case f.IsBlocker():
		case f.GoneAfter == audit.Stays:
			staying = append(staying, f)
		default:
			going = append(going, f)
		}
	}
	fmt.Fprintf(&page, "%s   %s   kOps %s   Kubernetes %s   %s\n%s\n",
		r.Cluster, r.Topology, cmp.Or(r.KopsVersion, "unknown"), console.Cell(cmp.Or(r.KubernetesVersion, "unknown")), r.Cloud, r.Verdict())
	printBlockers(&page, s.Width(), r)
	printUpgradePath(&page, s.Width(), r.UpgradePath)
	section("WHAT TO EXPECT", expectationRows(r.Expect))
	section("WOULD A NEW NODE JOIN?   "+joinSummary(r), verdictRows(r.Groups))
	section("FINDINGS THAT STAY", findingRows(r.Cluster, staying, "BLOCKS", func(f audit.Finding) string { return f.Blocks.String() }))
	section("FINDINGS THAT THE MIGRATION REMOVES", findingRows(r.Cluster, going, "GONE AFTER", func(f audit.Finding) string { return string(f.GoneAfter) }))
	section("ASSUMPTIONS", lines(r.Assumed))
	section("NOT CHECKED", lines(slices.Concat(r.NotChecked, r.Unknown)))
	fmt.Fprintf(&page, "\n%s\nFindings: %s.\n", r.Verdict(), countSeverities(r))
	if next := nextCommands(r, o); len(next) > 0 {
		fmt.Fprint(&page, console.Next(next...))
	}
	_, err := page.WriteTo(s.Out)
	return err
}

// lines returns a list.
func lines(texts []string) (rows [][]string) {
	for _, t := range texts {
		rows = append(rows, []string{"-", t})
	}
	return rows
}

// verdictRows returns a row for each group and for each verdict on a reboot, or one
// for all groups if they are alike.
func verdictRows(groups []audit.Group) (rows [][]string) {
	alike := len(groups) > 1
	for _, g := range groups {
		alike = alike && len(g.Reboots) == 0 && g.Joinable == groups[0].Joinable && g.Deciding() == groups[0].Deciding()
		rows = append(rows, []string{g.Name, string(g.Joinable), g.Deciding()})
		for _, re := range g.Reboots {
			rows = append(rows, []string{fmt.Sprintf("  %d %s, after a reboot", len(re.Instances), re.Age()), string(re.Joinable), re.Deciding()})
		}
	}
	if alike {
		rows = [][]string{{fmt.Sprintf("all %d groups", len(groups)), rows[0][1], rows[0][2]}}
	}
	return rows
}

// similarFindings are findings that differ only in their subject.
type similarFindings struct {
	audit.Finding
	subjects []string
}

// groupSimilar keeps the order of the findings. The cluster itself is not among the subjects, nor one that the text names.
func groupSimilar(clusterName string, findings []audit.Finding) (all []similarFindings) {
	at := map[audit.Finding]int{}
	for _, f := range findings {
		subject := f.Subject
		if f.Accepted != nil {
			f.Severity = "accepted"
			f.Observed += fmt.Sprintf(" (accepted until %s: %s)", f.Accepted.Last(), f.Accepted.Reason)
		}
		f.Subject, f.Accepted = "", nil
		i, seen := at[f]
		if !seen {
			i, at[f] = len(all), len(all)
			all = append(all, similarFindings{Finding: f})
		}
		if subject != clusterName && !strings.Contains(f.Observed, subject) {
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

// describe adds the title to what was seen, unless that is a sentence already, as with the findings of the upgrade.
func (f similarFindings) describe() string {
	if f.IsAboutUpgrade() {
		return f.String()
	}
	return f.Title + ": " + f.String()
}

// findingRows returns a table of findings with one more column.
func findingRows(clusterName string, findings []audit.Finding, heading string, column func(audit.Finding) string) [][]string {
	if len(findings) == 0 {
		return nil
	}
	rows := [][]string{{"ID", "SEVERITY", heading, "WHAT"}}
	for _, f := range groupSimilar(clusterName, findings) {
		rows = append(rows, []string{f.ID, string(f.Severity), column(f.Finding), f.String()})
	}
	return rows
}

// printBlockers says for each blocker what was seen and what to do.
func printBlockers(w io.Writer, width int, r audit.Report) {
	for i, f := range groupSimilar(r.Cluster, r.Blockers()) {
		if i == 0 {
			fmt.Fprintln(w, "\nBLOCKERS")
		}
		console.PrintAdvice(w, width, f.ID, f.describe(), "fix: "+f.Next)
	}
}

func expectationRows(all []audit.Expectation) (rows [][]string) {
	for _, e := range all {
		rows = append(rows, []string{e.Topic, e.Text})
	}
	return rows
}

// maxNames is how many names are listed before the others are only counted.
const maxNames = 3

// joinSummary returns the verdict on one line: the worst, and the groups that have it.
func joinSummary(r audit.Report) string {
	groups := map[audit.Joinable][]string{}
	lost := 0
	for _, g := range r.Groups {
		groups[g.Joinable] = append(groups[g.Joinable], g.Name)
		for _, re := range g.Reboots {
			if re.Joinable == audit.DoesNotJoin {
				lost += len(re.Instances)
			}
		}
	}
	var parts []string
	if names := groups[audit.DoesNotJoin]; len(names) > 0 {
		parts = append(parts, "not in "+nameSome(names, len(r.Groups)))
	}
	if names := groups[audit.Unknown]; len(names) > 0 {
		parts = append(parts, "not known in "+nameSome(names, len(r.Groups)))
	}
	if len(parts) == 0 {
		parts = append(parts, "yes, in every group")
	}
	if lost > 0 {
		parts = append(parts, console.Count(lost, "live node", "live nodes")+" would not come back from a reboot")
	}
	return strings.Join(parts, "; ")
}

// nameSome lists the first names and counts the others; all is how many there could be.
func nameSome(names []string, all int) string {
	switch {
	case len(names) == all && all > 1:
		return "any group"
	case len(names) <= maxNames:
		return strings.Join(names, ", ")
	}
	return strings.Join(names[:maxNames], ", ") + " and " + console.Count(len(names)-maxNames, "more group", "more groups")
}

// countSeverities counts findings by severity.
func countSeverities(r audit.Report) string {
	var parts []string
	for _, s := range audit.Severities() {
		n := 0
		for _, f := range r.Findings {
			if f.Severity == s {
				n++
			}
		}
		if n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, s))
		}
	}
	if len(parts) == 0 {
		return "none"
	}
	return strings.Join(parts, ", ")
}
