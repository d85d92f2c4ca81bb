package migratecmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/findings"
	"github.com/muster-dev/muster/internal/cluster/cloudinit"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/show/tested"
	"github.com/muster-dev/muster/internal/migrate/verdict"
)

// A caution is a warning or a risk that the operator accepts by starting a migration.
type caution struct {
	severity audit.Severity
	// text lacks its final period.
	text string
	// finding is the ID of the findings that text summarizes, and details is what else text summarizes. Both may be empty.
	finding, details string
	// staysOnScreen means that no other caution takes its place above the question.
	staysOnScreen bool
	// heading stands above the whole text if the screen has no room for it. Default: risksHeading.
	heading string
}

// The headings of the cautions that are printed above the plan, in their order.
const (
	testsHeading = "TESTS"
	risksHeading = "RISKS"
)

// cautionIndent is the column at which the text of a caution begins.
const cautionIndent = 4

// fold returns the rows that the whole caution takes.
func (c caution) fold(width int) []string {
	if c.finding != "" {
		return console.FillParagraph(c.text+" ("+c.finding+").", width-cautionIndent)
	}
	return console.FillParagraph(c.text+".", width-cautionIndent)
}

// shorten returns at most some rows. If the caution needs more, they end with where to read the rest.
func (c caution) shorten(width, rows int) []string {
	lines, where := c.fold(width), "... (see "+cmp.Or(c.finding, c.heading, risksHeading)+" above)"
	for words := strings.Fields(c.text); len(lines) > rows && len(words) > 0; words = words[:len(words)-1] {
		lines = console.FillParagraph(strings.Join(words, " ")+" "+where, width-cautionIndent)
	}
	return lines
}

// cautionAboutTests says how far Muster is tested with a plan. That is a warning only if the plan is untested.
func cautionAboutTests(pl plan.Plan, operatorApplies bool) caution {
	sentence, isTested := tested.Describe(pl, operatorApplies)
	c := caution{severity: audit.Info, text: strings.TrimSuffix(sentence, ".")}
	c.heading, c.staysOnScreen = testsHeading, true // it says that Muster has never run in a real account

	if !isTested {
		c.severity = audit.High
	}

	return c
}

// cautionAboutImpact counts the workloads of the table above the plan, which may have scrolled away.
func cautionAboutImpact(impact *audit.Impact, operatorApplies bool) caution {
	c := caution{severity: audit.Medium, text: findings.SummarizeImpact(impact), staysOnScreen: true}

	mayDoHarm := impact.Count(audit.GoesDown)+impact.Count(audit.LosesData) > 0 || impact.Unknown != ""
	if mayDoHarm {
		c.severity, c.text = audit.High, c.text+" (see above)"
	}
	if !operatorApplies {
		c.text += ". Muster creates trial pods"
	}

	return c
}

// cautionsOf returns the cautions of an audit and its plan. Of those with the same severity, the later ones matter more. nodes is what
// the nodes' logs have shown, by instance group.
func (m *migration) cautionsOf(v verdict.Verdict, file plan.File, nodes map[string]cloudinit.Evidence) []caution {
	p := file.Problem
	all := []caution{cautionAboutTests(file.Plan, m.flags.OperatorApplies(p.Via))}
	for _, risk := range slices.Concat(file.Certificate.Excused, file.Certificate.Risks) {
		if len(p.HostsUnknown) > 0 && risk == plan.HostsRisk(p.HostsUnknown) {
			all = append(all, cautionAboutHosts(p.HostsUnknown, nodes, v.Input.APIError))
		} else {
			all = append(all, caution{severity: audit.Medium, text: humanize.Capitalize(strings.TrimSuffix(risk, "."))})
		}
	}

	for _, s := range findings.Summarize(v.Report, v.Warnings()) {
		all = append(all, caution{severity: s.Severity, text: s.Text, finding: s.ID})
	}

	for _, text := range v.Input.SkippedChecks() {
		all = append(all, caution{severity: audit.Medium, text: "Muster could not check " + text})
	}

	for _, text := range v.Input.UpgradeRisks() {
		all = append(all, caution{severity: audit.Medium, text: text})
	}

	if text := v.Input.Inspection.Previews.DescribeRestoredLifetimes(); text != "" {
		all = append(all, caution{severity: audit.Medium, text: text})
	}
	if text := audit.DescribeNamesToMove(v.Input); text != "" {
		all = append(all, caution{severity: audit.High, text: text})
	}

	for _, d := range file.Headline().Downtime {
		all = append(all, caution{severity: audit.High, text: "API downtime: " + d.Description})
	}

	return append(all, caution{severity: audit.High, text: "Every pod restarts. Do not run kops update or your pipelines until the end"})
}

// cautionAboutHosts says why it is unknown whether cloud-init rewrites /etc/hosts in some instance groups.
func cautionAboutHosts(groups []string, nodes map[string]cloudinit.Evidence, apiError string) caution {
	why := cmp.Or(nodes[groups[0]].Source, apiError, "no node was read")
	return caution{
		severity: audit.Low,
		text:     "Muster could not check whether cloud-init rewrites /etc/hosts. If it does, a migrated node loses the API at a reboot (MU506)",
		details: fmt.Sprintf("Muster assumes that cloud-init does not rewrite /etc/hosts in %s. The check of %s failed: %s. To check it yourself, see: muster explain MU506",
			strings.Join(groups, ", "), groups[0], why),
	}
}
