package migratecmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/findings"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/migrate/verdict"
)

// A proposal is a migration that kOps has previewed, and that has not begun.
type proposal struct {
	seen    *observe.Cluster
	verdict verdict.Verdict
	preview dryRun
	account runstate.Account
	// listsSteps is set with -v in a dry run, and after answers about changes, which a dry run would lack.
	listsSteps bool
}

// propose has kOps preview the plan, shows it, and runs it if the operator agrees. missing are the binaries that it lacks.
func (m *migration) propose(ctx context.Context, seen *observe.Cluster, v verdict.Verdict, h runner.History, missing []wantedKops) error {
	file := h.Plan
	isAnother := m.onlyRun != "" && m.onlyRun != runstate.RunID(file)
	mayBeRetry := m.yes && m.undone != "" && m.onlyRun == "" // a pipeline must not undo a rollback by repeating its command
	cannotStart := len(missing) > 0 || isAnother || mayBeRetry
	onlyShows := !m.mayChange() || cannotStart

	r, err := m.open(runner.Request{History: h, Direction: journal.Forward, DryRun: onlyShows, Verdict: &v})
	if err != nil {
		return err
	}
	defer r.Close()

	d, err := m.previewOrRefuse(ctx, r)
	if err != nil {
		return err
	}

	account, err := r.Account()
	if err != nil {
		return err
	}

	w := m.s.Out
	if !onlyShows && !m.yes {
		w = besideQuestion(m.s)
	}

	p := proposal{seen: seen, verdict: *cmp.Or(r.Verdict(), &v), preview: d, account: account, listsSteps: m.verbose && (onlyShows || m.hasAnswered)}
	m.printProposal(ctx, w, p)

	if len(missing) > 0 {
		return console.Usagef("%s", describeMissingKops(missing))
	}

	why, ready := d.verdict()
	if !ready {
		d.printReadiness(w)
	}

	switch {
	case !ready && len(d.Missing) > 0:
		return console.Usagef("%s", why)
	case !ready:
		return console.Refusef("%s", why)
	case isAnother:
		return console.Refusef("this is not the plan of run %s, since the cluster, the flags or Muster have changed; nothing was changed. To start this one: %s", console.Cell(m.onlyRun), m.startCommand(file))
	case mayBeRetry:
		return console.Refusef("%s, so --yes alone starts no migration; nothing was changed. To migrate again: %s", m.undone, m.startCommand(file))
	case onlyShows:
		m.endDryRun(seen, file, d.Denied, d.Upgrade.Denied)
		return nil
	}

	r.start = m.startCommand(file)
	if m.yes {
		return m.proceed(ctx, r, r.Consent())
	}
	if agreed, err := m.askDespiteUntestedCloud(ctx, file.Problem); !agreed {
		return err
	}

	if agreed, err := askForName(ctx, m.s, m.Name, "start"); !agreed {
		return err
	}

	return m.proceed(ctx, r, r.ConsentTo(d.Preview))
}

// printProposal prints the details first, so that the plan and its cautions are on the screen with the question.
func (m *migration) printProposal(ctx context.Context, w io.Writer, p proposal) {
	d, file, width := p.preview, p.preview.cfg.Plan, m.s.Width()
	rows := screenRows - 2 // the question has an empty line above it
	if usesTerraformOutsideAWS(file.Problem) {
		rows -= 2 // for another question
	}

	screen := newPrompt(describePlan(file, width)+describeInPlan(d.describeExtraInstances(), width)+describeSideEffects(p.verdict, width)+describeInPlan(d.Window, width), append(m.cautionsOfThisCall(p), m.cautionsOf(p.verdict, file, p.seen.Nodes)...), width, rows)
	times := describeTimes(file, 1)
	hasRoomForTimes := screen.addToPlan(describeInPlan(times, width))
	if p.listsSteps {
		d.printSteps(w, width)
	}

	findings.PrintApplications(w, width, p.verdict.Report)
	findings.PrintWarnings(w, width, p.verdict.Report, p.verdict.Warnings())
	screen.printOmitted(w)
	fmt.Fprintln(w)

	if _, ready := d.verdict(); ready { // otherwise it is the last thing to read
		d.printReadiness(w)
	}

	if !p.listsSteps {
		details := m.again().Add("--dry-run -v")
		if m.hasAnswered {
			details = m.again().Add("-v")
		}
		fmt.Fprintf(w, "To see every command, %s on the upgrade, and %s not checked:\n  %s\n",
			humanize.Count(len(d.Upgrade.Expect), "note"), humanize.Count(len(d.Upgrade.NotChecked), "thing"), details)
	}

	m.printWayToNextKops(ctx, w, p.seen, p.verdict)
	if !hasRoomForTimes {
		fmt.Fprintln(w, strings.Join(console.FillParagraph(times, width), "\n"))
	}
	findings.PrintImpact(w, width, d.Upgrade.Impact, m.verbose)
	screen.print(w)
	fmt.Fprintln(w)
}

// cautionsOfThisCall returns the cautions that are not part of the audit or the plan, such as credentials that expire.
func (m *migration) cautionsOfThisCall(p proposal) (all []caution) {
	add := func(text string) {
		all = append(all, caution{severity: audit.Medium, text: humanize.Capitalize(strings.TrimSuffix(text, "."))})
	}
	if failing := p.preview.Failing; len(failing) > 0 && !slices.ContainsFunc(p.verdict.Warnings(), func(f audit.Finding) bool { return f.ID == "MU714" }) {
		add("the cluster does not pass validation: " + strings.Join(lists.Map(failing, journal.Failure.String), "; "))
	}

	for _, text := range m.warnings {
		add(text)
	}

	all = append(all, m.cautionsAboutDecisions(p.account)...)
	if impact := p.preview.Upgrade.Impact; impact != nil {
		all = append(all, cautionAboutImpact(impact, p.preview.operatorApplies))
	}

	return all
}
