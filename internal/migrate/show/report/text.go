package report

import (
	"fmt"
	"strings"
	"text/tabwriter"
	"unicode"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// Text renders the report for a terminal, with the verdict first. Control characters are removed, because evidence
// contains consoles of machines.
func (m Migration) Text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s  %s   %s   via %s   %s   run %s\n", strings.ToUpper(m.statusText()), m.Cluster, m.FormatTransition("->"), m.Via, humanize.Duration(m.Took), m.Run)
	header := append(m.verdictLines(), m.costLines()...)
	fmt.Fprintf(&b, "%s\n%s   %s\n\nSTEPS\n", strings.Join(header, "\n"), m.describeNodeReplacements(), m.DescribeProbes())
	tab := tabwriter.NewWriter(&b, 0, 8, 2, ' ', 0)
	for _, s := range m.Steps {
		short := s.describeDurationAndChecks()
		if s.Status == StepNotBegun && s.NeedsApproval {
			short = "needs approval"
		}
		if short != "" {
			short = " (" + short + ")"
		}
		fmt.Fprintf(tab, "  %s\t%s\t%s%s\n", s.label(), m.describeStepStatus(s), s.Title, short)
	}
	tab.Flush()
	m.writeProblems(&b)
	m.writeWorkloads(&b)
	m.writeAccount(&b)
	m.writeRequests(&b)
	b.WriteString("\nAVAILABILITY\n")
	if len(m.Availability) == 0 {
		b.WriteString("  not measured\n")
	}
	for _, a := range m.Availability {
		fmt.Fprintf(tab, "  %s\t%s\t%s sent\t%s failed\tlongest gap %s\n", a.Path, a.ProbeSource, humanize.Thousands(a.Sent), humanize.Thousands(a.Failed), FormatGap(a.Longest))
	}
	tab.Flush()
	if age := m.probeAge(); age != "" {
		fmt.Fprintf(&b, "  %s\n", age)
	}
	for _, u := range m.Unmeasured {
		fmt.Fprintf(&b, "  not measured from %s: %s\n", u.ProbeSource, u.Why)
	}
	m.writeDowntimeSection(&b)
	m.writePermissionChanges(&b)
	if r := m.RollbackNow; r != nil {
		fmt.Fprintf(&b, "\nROLLBACK\n  A rollback %s.\n", r.Summary())
		for n, title := range r.Titles {
			fmt.Fprintf(&b, "  %2d  %s\n", n+1, title)
		}
	}
	fmt.Fprintf(&b, "\njournal: %s, last hash %.12s; plan %.12s\n", m.Journal.describeEntryCount(), m.Journal.Head, m.Plan)
	m.writeNext(&b)
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\n' {
			return -1
		}
		return r
	}, b.String())
}

// writePermissionChanges renders changed permissions, and temporary changes.
func (m Migration) writePermissionChanges(b *strings.Builder) {
	if len(m.Permissions) > 0 {
		b.WriteString("\nPERMISSIONS\n")
	}
	for _, p := range m.Permissions {
		fmt.Fprintf(b, "  %s  %s: %s\n", p.Role, p.statusText(), p.describePermissionCounts())
		for _, l := range p.Dropped {
			fmt.Fprintf(b, "    - %s\n", l)
		}
		for _, l := range p.Gained {
			fmt.Fprintf(b, "    + %s\n", l)
		}
	}
	if len(m.TemporaryChanges) > 0 {
		b.WriteString("\nTEMPORARY CHANGES\n")
	}
	for _, u := range m.TemporaryChanges {
		down := "removed " + formatTime(u.RemovedAt)
		if u.RemovedAt.IsZero() {
			down = "MAY STILL BE IN PLACE"
		}
		fmt.Fprintf(b, "  %s: made %s, %s\n", u.Title, formatTime(u.MadeAt), down)
	}
}

// writeProblems renders the errors, failed gates and evidence of the last attempts.
func (m Migration) writeProblems(b *strings.Builder) {
	for _, s := range m.Steps {
		for _, a := range s.Actions {
			if a.Error != "" {
				fmt.Fprintf(b, "\n  step %s, %s: %s\n", s.label(), a.What, a.Error)
			}
			if n := len(a.Gates); n > 0 && a.Gates[n-1].Verdict != journal.Pass {
				fmt.Fprintf(b, "\n  step %s, %s: check %q: %s: %s\n", s.label(), a.What, a.Gates[n-1].Name, a.Gates[n-1].Verdict, a.Gates[n-1].Reason)
			}
			if a.Evidence != "" {
				fmt.Fprintf(b, "    %s\n", strings.ReplaceAll(strings.TrimSpace(a.Evidence), "\n", "\n    "))
			}
		}
	}
}

func (j JournalRef) describeEntryCount() string {
	if j.Entries == 1 {
		return "1 entry"
	}
	return humanize.Thousands(j.Entries) + " entries"
}
