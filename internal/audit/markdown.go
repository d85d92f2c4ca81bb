package audit

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
)

// Markdown returns the report as a page: blockers, what to expect, verdicts, findings, what was not checked.
func Markdown(r Report) string {
	var b strings.Builder
	fmt.Fprintf(&b, "# Audit of %s\n\n%s, kOps %s, %s\n\n", cell(r.Cluster), ModeName(r.Topology), cell(cmp.Or(r.KopsVersion, "unknown")), r.Cloud)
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
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", cell(g.Name), g.Joinable, g.Path, cell(g.Deciding()))
		for _, re := range g.Reboots {
			fmt.Fprintf(&b, "| %s | after a reboot: %s | %s | %s |\n",
				cell(fmt.Sprintf("%s of launch template version %s", humanize.Count(len(re.Instances), "node"), cmp.Or(re.Version, "unknown"))), re.Joinable, re.Path, cell(re.Deciding()))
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
		if f.GoneAfter == Stays {
			removed = "no"
		}
		if f.Accepted != nil {
			severity += ", accepted until " + f.Accepted.Last() + ": " + f.Accepted.Reason
		}
		fmt.Fprintf(&b, "| [%s](%s) | %s | %s | %s. %s. | %s | %s | %s |\n", f.ID, f.Link, cell(severity), cell(f.Subject), cell(f.Observed), cell(f.Why), f.Blocks, removed, cell(f.Next))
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
		fmt.Fprintf(b, "- %s\n", cell(line))
	}
	b.WriteString("\n")
}

// cell escapes text for one cell of a table.
func cell(s string) string {
	return strings.NewReplacer("|", `\|`, "\n", " ", "<", "&lt;").Replace(s)
}

// Deciding returns in one line what decides the verdict: the broken link, the unknown
// one, or where a node that joins finds the control plane.
func (v Verdict) Deciding() string {
	var l Link
	switch v.Joinable {
	case DoesNotJoin:
		l = v.firstLink(Broken)
	case Unknown:
		l = v.undecidedLink()
	default:
		if l = v.Link(LinkEndpoints); l.Name == "" {
			return "all requirements are met"
		}
		return l.Detail
	}
	return l.Name + ": " + l.Detail
}
