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
	"github.com/muster-dev/muster/internal/lists"
)

// Markdown returns the report as a page: blockers, what to expect, verdicts, findings, what was not checked.
func Markdown(r audit.Report) string {
	var b strings.Builder
	fmt.Fprintf(&b, "# Audit of %s\n\n%s, kOps %s, %s\n\n", escapeTableCell(r.Cluster), audit.ModeName(r.DNSMode), escapeTableCell(cmp.Or(r.KopsVersion, "unknown")), r.Cloud)
	fmt.Fprintf(&b, "%s\n\n", strings.Join(r.VerdictLines(), " "))
	blockers := lists.Map(r.Blockers(), func(f audit.Finding) string { return f.Summary(r.Cluster) })
	expect := lists.Map(r.Expect, func(e audit.Expectation) string { return e.Topic + ": " + e.Text })
	writeSectionUnlessEmpty(&b, "Blockers", blockers)
	writeUpgradePath(&b, r.UpgradePath)
	writeSectionUnlessEmpty(&b, "What to expect", expect)
	b.WriteString("## Would a new node join?\n\n| instance group | verdict | boot method | reason |\n|---|---|---|---|\n")
	for _, g := range r.Groups {
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", escapeTableCell(g.Name), g.Joinable, g.Path, escapeTableCell(g.DecidingReason()))
		for _, re := range g.Reboots {
			fmt.Fprintf(&b, "| %s | after a reboot: %s | %s | %s |\n",
				escapeTableCell(fmt.Sprintf("%s of launch template version %s", humanize.Count(len(re.Instances), "node"), cmp.Or(re.Version, "unknown"))),
				re.Joinable, re.Path, escapeTableCell(re.DecidingReason()))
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
		fmt.Fprintf(&b, "| [%s](%s) | %s | %s | %s. %s. | %s | %s | %s |\n", f.ID, f.Link, escapeTableCell(severity), escapeTableCell(f.Subject),
			escapeTableCell(f.Observed), escapeTableCell(f.Why), f.Blocks, removed, escapeTableCell(f.Next))
	}
	b.WriteString("\n")
	writeSectionUnlessEmpty(&b, "Assumptions", r.Assumed)
	writeSectionUnlessEmpty(&b, "Not checked", slices.Concat(r.NotChecked, r.Unknown))
	return strings.TrimSuffix(b.String(), "\n")
}

func writeSectionUnlessEmpty(b *strings.Builder, title string, lines []string) {
	if len(lines) == 0 {
		return
	}
	fmt.Fprintf(b, "## %s\n\n", title)
	for _, line := range lines {
		fmt.Fprintf(b, "- %s\n", escapeTableCell(line))
	}
	b.WriteString("\n")
}

func escapeTableCell(s string) string {
	return strings.NewReplacer("|", `\|`, "\n", " ", "<", "&lt;").Replace(s)
}

func writeUpgradePath(b *strings.Builder, path *upgrade.Path) {
	if path == nil {
		return
	}
	if len(path.Stages) > 0 {
		writeStages(b, path)
	}
	if len(path.Alternatives) > 0 {
		fmt.Fprintf(b, "## Alternatives\n\n- %s\n\n", strings.Join(path.Alternatives, "\n- "))
	}
}

func writeStages(b *strings.Builder, path *upgrade.Path) {
	fmt.Fprintf(b, "## Upgrade path\n\n%s\n\n| stage | kOps | Kubernetes | tested |\n|---|---|---|---|\n", strings.Join(path.Instructions(), "\n\n"))
	sections := path.Sections()
	for _, s := range sections {
		fmt.Fprintf(b, "| %s | %s | %s | %s |\n", s.Label, s.Kops, escapeTableCell(s.Kubernetes), s.Tested)
	}

	for _, s := range sections {
		fmt.Fprintf(b, "\n### %s\n", escapeTableCell(s.Heading))
		for _, step := range s.Steps {
			fmt.Fprintf(b, "\n%s\n", escapeTableCell(step.Text))
			if len(step.Lines) > 0 {
				fmt.Fprintf(b, "\n    %s\n", strings.Join(step.Lines, "\n    "))
			}
		}
	}
	b.WriteString("\n")
}
