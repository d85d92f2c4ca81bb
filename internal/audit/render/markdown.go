// Package render writes an audit report as Markdown or SARIF.
package render

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/upgrade"
	"github.com/muster-dev/muster/internal/humanize"
)

// Markdown returns the report as a page: blockers, what to expect, verdicts, findings, what was not checked.
func Markdown(r audit.Report) string {
	var b strings.Builder
	fmt.Fprintf(&b, "# Audit of %s\n\n%s, kOps %s, %s\n\n", escapeCell(r.Cluster), audit.ModeName(r.DNSMode), escapeCell(cmp.Or(r.KopsVersion, "unknown")), r.Cloud)
	fmt.Fprintf(&b, "%s\n\n", r.Verdict())
	var blockers, expect []string
	for _, f := range r.Blockers() {
		blockers = append(blockers, f.Summary(r.Cluster))
	}
	for _, e := range r.Expect {
		expect = append(expect, e.Topic+": "+e.Text)
	}
	writeList(&b, "Blockers", blockers)
	writeUpgradePath(&b, r.UpgradePath)
	writeList(&b, "What to expect", expect)
	b.WriteString("## Would a new node join?\n\n| instance group | verdict | boot method | reason |\n|---|---|---|---|\n")
	for _, g := range r.Groups {
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", escapeCell(g.Name), g.Joinable, g.Path, escapeCell(g.DecidingReason()))
		for _, re := range g.Reboots {
			fmt.Fprintf(&b, "| %s | after a reboot: %s | %s | %s |\n",
				escapeCell(fmt.Sprintf("%s of launch template version %s", humanize.Count(len(re.Instances), "node"), cmp.Or(re.Version, "unknown"))), re.Joinable, re.Path, escapeCell(re.DecidingReason()))
		}
	}
	b.WriteString("\n## Findings\n\n")
	if len(r.Findings) == 0 {
		b.WriteString("None.\n")
	} else {
		b.WriteString("| id | severity | subject | observed | blocks | removed by the migration | fix |\n|---|---|---|---|---|---|---|\n")
	}
	for _, f := range r.Findings {
		severity, removed := string(f.Severity), "yes"
		if f.ResolvedBy == audit.Unresolved {
			removed = "no"
		}
		if f.Accepted != nil {
			severity += ", accepted until " + f.Accepted.LastDay() + ": " + f.Accepted.Reason
		}
		fmt.Fprintf(&b, "| [%s](%s) | %s | %s | %s. %s. | %s | %s | %s |\n", f.ID, f.Link, escapeCell(severity), escapeCell(f.Subject), escapeCell(f.Observed), escapeCell(f.Why), f.Blocks, removed, escapeCell(f.Next))
	}
	b.WriteString("\n")
	writeList(&b, "Assumptions", r.Assumed)
	writeList(&b, "Not checked", slices.Concat(r.NotChecked, r.Unknown))
	return strings.TrimSuffix(b.String(), "\n")
}

// writeList writes a section, unless it is empty.
func writeList(b *strings.Builder, title string, lines []string) {
	if len(lines) == 0 {
		return
	}
	fmt.Fprintf(b, "## %s\n\n", title)
	for _, line := range lines {
		fmt.Fprintf(b, "- %s\n", escapeCell(line))
	}
	b.WriteString("\n")
}

// escapeCell escapes text for one cell of a table.
func escapeCell(s string) string {
	return strings.NewReplacer("|", `\|`, "\n", " ", "<", "&lt;").Replace(s)
}

// writeUpgradePath writes the section of [Markdown] about the upgrade path, if there is one.
func writeUpgradePath(b *strings.Builder, path *upgrade.Path) {
	if path == nil || len(path.Stages) == 0 {
		return
	}
	fmt.Fprintf(b, "## Upgrade path\n\n%s\n\n| stage | kOps | Kubernetes | first |\n|---|---|---|---|\n", audit.PathInstructions)
	for i, s := range path.Stages {
		var first []string
		for _, p := range s.First {
			first = append(first, escapeCell(p.Text))
		}
		fmt.Fprintf(b, "| %d | %s | %s | %s |\n", i+1, s.KopsVersion, escapeCell(s.KubernetesVersion), strings.Join(first, "<br>"))
	}
	for heading, commands := range path.CommandPatterns {
		fmt.Fprintf(b, "\n%s\n\n    %s\n", heading, strings.Join(commands, "\n    "))
	}
	b.WriteString("\n")
}
