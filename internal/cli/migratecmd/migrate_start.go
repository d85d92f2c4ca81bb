package migratecmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/cmdflags"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/findings"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/migrate/verdict"
	"github.com/muster-dev/muster/internal/node/daemon"
)

// start checks the cluster, shows the plan, asks, and begins its run. last is the run before it, which has ended; nil if none.
// runs counts the runs that the cluster had when the command began.
func (m *migration) start(ctx context.Context, last *runstate.Record, runs int) error {
	seen, err := m.Observe(ctx, m.s, statestore.CloudTimeout)
	if err != nil {
		return err
	}
	if err := m.flags.CheckOverrides(seen.Features.Spec); err != nil {
		return err
	}

	v, err := m.check(ctx, seen)
	if err == nil && v.IsUnknown() && v.ExportLacksKops {
		v, err = m.checkWithDownloadedKops(ctx, seen, v)
	}

	if err != nil {
		return err
	}

	hasLeftGossip := hasMigratedToNone(last) || last != nil && last.Plan.Problem.Upgrade
	hasNothingLeft := len(v.Plan.Steps) == 0 || hasLeftGossip
	switch {
	case v.IsUnknown(): // no answer would help
		return m.refuse(v)
	case !v.Report.NeedsMigration && hasNothingLeft:
		m.printDone(ctx, seen, v, last)
		return m.checkReachedKops(last, seen.Version)
	}

	fmt.Fprintf(m.s.Out, "%s: DNS mode %s, last updated by kOps %s\n", m.Name, plan.DNSMode(v.Report.DNSMode), console.OrNotSet(seen.Version))
	m.mentionRollback(last, v.Problem)

	for _, choose := range []choice{m.makeChoices, m.offerDirectWay} {
		changesPlan, err := choose(ctx, seen, v)
		if err == nil && changesPlan {
			v, err = m.check(ctx, seen)
		}
		if err != nil {
			return err
		}
	}

	missing, err := m.findKops(ctx, m.s, localFlags{}, kopsToStart(v.Problem.Release(), seen.Version)...)
	if err != nil {
		return err
	}

	// Audit again so that the facts and the advice, also that of kOps's previews, are those of the kOps that was just found.
	adviceLacksKops := m.flags.KopsBefore != "" && v.Report.MissingKops != ""
	isOtherPatch := v.Problem.Release().VersionOr(m.chosenKopsVersion(ctx), seen.Version) != v.Input.MigrationKopsVersion()
	if adviceLacksKops || isOtherPatch {
		v, err = m.check(ctx, seen)
		if err != nil {
			return err
		}
	}

	for {
		if err := m.proposeOrAsk(ctx, seen, v, runs, missing); !errors.Is(err, errAnswered) {
			return err
		}

		seen, err = m.observeWithAnswers(ctx)
		if err != nil {
			return err
		}

		v, err = m.check(ctx, seen)
		if err != nil {
			return err
		}
	}
}

// proposeOrAsk proposes the plan of a verdict, unless something blocks it. It returns [errAnswered] if the operator has answered for that.
func (m *migration) proposeOrAsk(ctx context.Context, seen *observe.Cluster, v verdict.Verdict, runs int, missing []wantedKops) error {
	if !v.CanStart() {
		m.addDriftOfFixes(ctx, seen, &v)
		m.addLaterChecks(&v, runs)
		if err := ctx.Err(); err != nil {
			return err
		}
		return m.askOrRefuse(ctx, v)
	}

	v.Plan.BinaryVersion = daemon.Version()
	unbegun := runner.History{Plan: plan.NewFile(v.Plan, v.Facts), Runs: runs}
	return m.propose(ctx, seen, v, unbegun, missing)
}

// addDriftOfFixes is [verdict.Verdict.AddDriftOfFixes] with the command's flags.
func (m *migration) addDriftOfFixes(ctx context.Context, seen *observe.Cluster, v *verdict.Verdict) {
	wait := m.s.BeginWait("Checking the fixes of the blockers")
	defer wait.End()

	p := change.Options{Store: m.store, Overrides: m.reader().LifecycleOverrides, Progress: wait.Show}
	if m.flags.KopsBefore != "" {
		p.OldKops, _, _ = runner.BackendsOf(ctx).Kops(ctx, m.flags.KopsBefore, m.State) // a run reports a binary that does not work
	}
	if m.replaceCredentials {
		p.NewCredentials = runner.BackendsOf(ctx).Getenv
	}
	v.AddDriftOfFixes(ctx, seen, p, m.accepted)
}

// observeWithAnswers reads the cluster again, as the edits that the operator has chosen will leave it.
func (m *migration) observeWithAnswers(ctx context.Context) (*observe.Cluster, error) {
	seen, err := runner.ReadCluster(ctx, m.store, m.Name)
	if err != nil {
		return nil, err
	}
	return seen, statestore.ObserveCloud(ctx, m.s, seen, statestore.CloudTimeout)
}

// mentionRollback says so if the last run was rolled back or aborted, since whoever repeats a command may not know that.
func (m *migration) mentionRollback(last *runstate.Record, p plan.Problem) {
	if last == nil {
		return
	}

	if at, err := last.Status(lock.State{}); err == nil && at.Over != runstate.EndedDone {
		end := last.Entries[len(last.Entries)-1]
		m.undone = fmt.Sprintf("run %s %s", last.ID, reconcile.DescribeOver(at.Over))
		m.reporter(m.s).Warn(fmt.Sprintf("%s by %s at %s UTC; this is a new %s", m.undone, console.Cell(end.By), end.Time.UTC().Format(time.DateTime), p.Noun()))
	}
}

// checkReachedKops returns an error if --to-kops asks for a later kOps than the finished run has left the cluster with.
func (m *migration) checkReachedKops(last *runstate.Record, version string) error {
	ask, _ := m.planOptions() // parse has checked them
	has, err := kops.ParseAnyRelease(version)

	isEarlier := err == nil && has < ask.ToKops
	if isEarlier && hasMigratedToNone(last) {
		return console.Usagef("--%s %s, but run %s has migrated the cluster with kOps %s; upgrade it with kOps itself, as shown above", cmdflags.ToKopsFlag, ask.ToKops, last.ID, has)
	}

	return nil
}

// kopsToStart returns the binaries that the migration of a cluster needs, which kOps last has updated. A cluster that is too old
// needs none yet.
func kopsToStart(with kops.Release, last string) []wantedKops {
	release, err := kops.ParseAnyRelease(last)
	switch {
	case err != nil:
		return []wantedKops{kopsToMigrate(with, last)}
	case release.TooOld():
		return nil
	}

	return []wantedKops{kopsToMigrate(with, last), kopsToRollBack(last)}
}

// check returns the audit's verdict on whether the migration that the flags describe can start.
func (m *migration) check(ctx context.Context, seen *observe.Cluster) (v verdict.Verdict, err error) {
	o := verdict.Options{API: m.api(ctx), Accepted: m.accepted, Reader: m.reader(), Workloads: m.flags.ForWorkloads()}
	o.NoProbes = o.API.Transport != nil // a simulated cluster is not on the network
	if m.flags.KopsBefore == "" {
		o.FindKops = verdict.InstalledKops(ctx)
	}
	o.Ask, err = m.planOptions()
	if err != nil {
		return v, err
	}
	o.Ask.KopsVersion = m.chosenKopsVersion(ctx)

	wait := m.s.BeginWait("Auditing the cluster, and planning its migration")
	defer wait.End()
	v, err = verdict.Of(ctx, seen, o)
	if err == nil && v.IsUsageError() {
		err = console.UsageError{Err: v.PlanErr}
	}
	return v, err
}

// chosenKopsVersion returns the version of the binary that migrates; empty until one is chosen. A run reports a binary that does not work.
func (m *migration) chosenKopsVersion(ctx context.Context) string {
	if !m.flags.named(kopsFlag).chosen {
		return ""
	}

	k, _, err := runner.BackendsOf(ctx).Kops(ctx, m.flags.Kops, m.State)
	if err != nil {
		return ""
	}
	return k.Version
}

// checkWithDownloadedKops offers to download what the migration needs, and checks again, so that the advice names a kOps that can
// export a kubeconfig. Without a download, it returns v.
func (m *migration) checkWithDownloadedKops(ctx context.Context, seen *observe.Cluster, v verdict.Verdict) (verdict.Verdict, error) {
	missing, err := m.findKops(ctx, m.s, localFlags{}, kopsToStart(v.Problem.Release(), seen.Version)...)
	if err != nil || len(missing) > 0 {
		return v, err
	}
	return m.check(ctx, seen)
}

// refuse prints why the migration cannot start, and returns the error for that.
func (m *migration) refuse(v verdict.Verdict) error {
	findings.WarnOfOtherSubjects(m.s.Err, m.accepted, v.Report.Findings)
	findings.PrintBlockers(m.s.Out, m.s.Width(), v.Report)

	switch {
	case len(v.Blockers) > 0: // which the rest of the function explains
	case v.Report.ByHand:
		return console.Refusef("%s", v.Problem.WhyManual())
	case v.Report.Run != nil: // since this command began
		return console.Refusef("%s; see: %s", v.Report.Run, m.commands().Status())
	default:
		return console.Usagef("could not read %s%s", strings.Join(v.Unread, "; "), m.describeMissingAccess(m.cmd.Context(), v))
	}

	for _, what := range v.Unread {
		console.PrintAdvice(m.s.Out, m.s.Width(), "unknown", what)
	}

	findings.PrintApplications(m.s.Out, m.s.Width(), v.Report)
	ofPods := slices.DeleteFunc(v.Warnings(), func(f audit.Finding) bool { return !f.IsAboutPods() }) // to be fixed in the same go
	findings.PrintWarnings(m.s.Out, m.s.Width(), v.Report, ofPods)
	findings.PrintEntries(m.s.Out, v.Blockers, m.verbose)
	fmt.Fprintln(m.s.Out)

	if f, ok := lists.Find(v.Blockers, audit.Finding.IsDrift); ok && slices.ContainsFunc(v.Blockers, audit.Finding.FixRunsAnUpdate) {
		fmt.Fprintf(m.s.Out, "Fix %s first: another fix runs an update, which would make those changes.\n", f.ID)
	}

	if !v.IsPreviewed() {
		fmt.Fprintln(m.s.Out, "More checks follow: kOps has yet to preview what the migration would change.")
	}

	again := m.againWith(v.KopsInstead())
	if m.dryRun {
		again = again.Add("--dry-run")
	}

	return console.Refusef("%s; nothing was changed. Fix that, then run: %s", humanize.Count(len(v.Blockers), "blocker"), again)
}
