package auditcmd

import (
	"cmp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/findings"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
)

// printAuditTable prints the verdict, the blockers and what to expect, then the details. It ends with the verdict again and what
// to type next, which stay on the screen.
func printAuditTable(s console.Streams, r audit.Report, o auditOptions, exitNote string) error {
	page := newPage(s)
	sorted := audit.Sort(r.Findings)
	if r.Run != nil {
		page.linef("%s", r.Run)
	}
	page.linef("%s   %s   kOps %s   Kubernetes %s   %s", r.Cluster, audit.ModeName(r.DNSMode), cmp.Or(r.KopsVersion, "unknown"),
		console.Cell(cmp.Or(r.KubernetesVersion, "unknown")), r.Cloud)
	if r.Run == nil {
		page.linef("%s", strings.Join(r.VerdictLines(), "\n"))
	}
	findings.PrintBlockers(page, s.Width(), r)
	printUpgradePath(page, s.Width(), r.UpgradePath)
	findings.PrintApplications(page, s.Width(), r)
	findings.PrintEntries(page, r.Blockers(), false)
	page.section("WHAT TO EXPECT", whatToExpectRows(r.Expect))
	page.section("WOULD A NEW NODE JOIN?   "+joinSummary(r), nodeJoinRows(r.Groups))
	findings.PrintWarnings(page, s.Width(), r, sorted.Warnings)
	page.section("FINDINGS THAT THE MIGRATION REMOVES", findings.Rows(r.Cluster, sorted.Removed))
	page.section("ASSUMPTIONS", bulletRows(r.Assumed))
	page.section("NOT CHECKED", bulletRows(slices.Concat(r.NotChecked, r.Unknown)))
	page.linef("\n%s\nFindings: %s.", strings.Join(r.VerdictLines(), "\n"), countSeverities(r))
	if exitNote != "" {
		page.linef("%s", exitNote)
	}
	if next := nextCommands(r, o); len(next) > 0 {
		page.WriteString(console.Next(next...))
	}
	return page.print()
}

func bulletRows(texts []string) [][]string {
	return lists.Map(texts, func(t string) []string { return []string{"-", t} })
}

var joinWords = map[audit.Joinable]string{audit.Joins: "yes", audit.DoesNotJoin: "no", audit.Unknown: "unknown"}

// nodeJoinRows returns rows that say whether each instance group's new and rebooted nodes would join, or one
// for all groups if they are alike.
func nodeJoinRows(groups []audit.Group) (rows [][]string) {
	alike := len(groups) > 1
	for _, g := range groups {
		alike = alike && len(g.Reboots) == 0 && g.Joinable == groups[0].Joinable && g.DecidingReason() == groups[0].DecidingReason()
		rows = append(rows, []string{g.Name, joinWords[g.Joinable], g.DecidingReason()})
		for _, re := range g.Reboots {
			rows = append(rows, []string{"  reboot of " + humanize.Count(len(re.Instances), re.Age()+" node"), joinWords[re.Joinable], re.DecidingReason()})
		}
	}
	if alike {
		rows = [][]string{{"all " + humanize.Count(len(groups), "instance group"), rows[0][1], rows[0][2]}}
	}
	return rows
}

func whatToExpectRows(all []audit.Expectation) [][]string {
	return lists.Map(all, func(e audit.Expectation) []string { return []string{e.Topic, e.Text} })
}

// maxNames is how many names are listed before the others are only counted.
const maxNames = 3

// joinSummary says on one line whether new nodes can join, in which groups not, and how many would fail a reboot.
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
	for _, answer := range []audit.Joinable{audit.DoesNotJoin, audit.Unknown} {
		if len(groups[answer]) > 0 {
			parts = append(parts, joinWords[answer]+", in "+summarizeNames(groups[answer], len(r.Groups)))
		}
	}
	if len(parts) == 0 {
		parts = append(parts, "yes, in every instance group")
	}
	if lost > 0 {
		parts = append(parts, humanize.Count(lost, "running node")+" would lose the API at a reboot")
	}
	return strings.Join(parts, "; ")
}

// summarizeNames lists the first names and counts the others; all is how many there could be.
func summarizeNames(names []string, all int) string {
	switch {
	case len(names) == all && all > 1:
		return "every instance group"
	case len(names) <= maxNames:
		return strings.Join(names, ", ")
	}
	return strings.Join(names[:maxNames], ", ") + " and " + humanize.Thousands(len(names)-maxNames) + " more"
}

// countSeverities counts the findings by severity, and the accepted ones apart.
func countSeverities(r audit.Report) (summaryLine string) {
	counts := map[audit.Severity]int{}
	for _, f := range r.Findings {
		if f.Accepted != nil {
			f.Severity = findings.Accepted
		}
		counts[f.Severity]++
	}
	var parts []string
	for _, s := range append(audit.Severities(), findings.Accepted) {
		if n := counts[s]; n > 0 {
			parts = append(parts, humanize.Thousands(n)+" "+string(s))
		}
	}
	return console.OrNone(parts)
}
