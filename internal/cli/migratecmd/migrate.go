package migratecmd

import (
	"context"
	"errors"
	"io"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/cmdflags"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/findings"
	"github.com/muster-dev/muster/internal/cli/question"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
)

const runFlag = "run"

var errYesAndDryRun = console.Usagef("--yes and --dry-run cannot be combined; pass only one")

// A migration is one call of muster migrate. It decides what comes next and asks for it; the run is that of muster reconcile.
type migration struct {
	reconcileOptions
	planFlags cmdflags.Plan
	onlyRun   string

	// answers take the place of flags that were not given.
	answers answers
	// hasAnswered is set once the operator has answered questions about changes.
	hasAnswered bool
	// wasOfferedDirectWay is set once the operator was asked whether to go straight to the first kOps without gossip.
	wasOfferedDirectWay bool
	// undone says how the last run was rolled back or aborted; empty if it was not.
	undone string

	cmd   *cobra.Command
	s     console.Streams
	store store.Store
}

// NewMigrate returns the command muster migrate, which always does the next thing: start a migration, continue it, or show
// that it is done.
func NewMigrate(s console.Streams) *cobra.Command {
	m := &migration{s: s}
	m.downloads, m.short = new(kopsDownloads), true
	m.cmd = &cobra.Command{
		Use:   "migrate [NAME]",
		Short: "Check, plan, ask, migrate. Run it again to continue",
		Long: `migrate checks a cluster, shows the plan, asks, and migrates it to DNS mode None. Run it
again, on any machine, to continue a run that has stopped. Without a terminal it asks
nothing: it is a dry run, or with --yes it runs until a step needs approval. After a
rollback or an abort, --yes alone changes nothing, and prints the command that does.
With --to-kops, it also upgrades a cluster that has already left gossip.

Exit codes: 0 done, or ready (dry run); 1 failed; 2 something is missing or invalid;
3 waits for you; 4 blocked; 5 another process has the lock; 130 interrupted`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := m.parse(args); err != nil {
				return err
			}
			cmd.SetContext(journal.NewContext(cmd.Context()))
			return m.next(cmd.Context())
		},
	}

	m.addFlags()
	return m.cmd
}

func (m *migration) addFlags() {
	m.Flags.AddTo(m.cmd)
	m.addRunFlags(m.cmd)
	m.addExecutorFlags(m.cmd)
	m.planFlags.AddTo(m.cmd)
	m.addAcceptFlag(m.cmd)
	m.until.AddTo(m.cmd)
	m.downloads.addTo(m.cmd)
	f := m.cmd.Flags()
	f.BoolVar(&m.dryRun, "dry-run", false, "change nothing; with -v, list every command and resource")
	f.StringVar(&m.onlyRun, runFlag, "", "start or continue only the run with this `ID`, as a printed command has it")
	f.Lookup("yes").Usage = "start or continue without the prompt; it approves no step"
	f.Lookup("verbose").Usage = "print more"
	f.Lookup(kopsFlag).Usage = "the kOps `binary` that migrates (default: found, or downloaded)"
	f.Lookup(kopsBeforeFlag).Usage = "the kOps `binary` that a rollback needs (default: found, or downloaded)"
	groupFlags(m.cmd)
	console.ShortHelp(m.cmd, "state", "dry-run", "yes", "to-kops", "max-away", "download-kops", "verbose")
}

// parse checks the command line, before any request.
func (m *migration) parse(args []string) error {
	if err := m.parseSettings(m.cmd); err != nil {
		return err
	}

	fromContext, err := m.ParseNameOrContext(m.cmd, args, m.flags.Kube())
	switch {
	case err != nil:
		return err
	case m.yes && m.dryRun:
		return errYesAndDryRun
	case m.yes && fromContext:
		return console.Usagef("--yes does not take the cluster from the kubectl context; name it: %s", m.Shell().Muster("migrate").Add("--yes"))
	}

	if _, err := m.planFlags.Options(cluster.None); err != nil {
		return err
	}

	m.accepted, err = findings.ReadAccepted(m.cmd.Context(), m.s, m.accept...)
	return err
}

// mayChange reports whether the command may change the cluster: with --yes, or after an answer.
func (m *migration) mayChange() bool {
	asks := !m.dryRun && question.CanAsk(m.s)
	return m.yes || asks
}

// next continues the cluster's run, or starts one if none is unfinished.
func (m *migration) next(ctx context.Context) error {
	runs, err := m.openStore(ctx)
	if err != nil {
		return err
	}
	if runs == 0 {
		return m.start(ctx, nil, runs)
	}

	at, err := m.readRunState(ctx, m.s)
	if errors.Is(err, runstate.ErrNoRun) { // none has begun
		return m.start(ctx, nil, runs)
	}
	if err != nil {
		return err
	}

	record, over := at.record, at.status.Over
	isNamed := m.onlyRun == record.ID
	endedUnmigrated := over != "" && !hasMigratedToNone(&record)

	switch {
	case isNamed && endedUnmigrated:
		return console.Refusef("run %s %s, and nothing was changed; to plan a new migration: %s", m.onlyRun, reconcile.DescribeOver(over), m.again())
	case over != "":
		return m.start(ctx, &record, runs)
	case m.onlyRun != "" && !isNamed:
		return console.Refusef("the run in progress is %s, not %s, and nothing was changed; see: %s", at.record.ID, console.Cell(m.onlyRun), m.commands().Status())
	}
	return m.resume(ctx, at)
}

// openStore opens the state store, and counts the cluster's runs. That comes before all else, so that a run which begins later is noticed.
func (m *migration) openStore(ctx context.Context) (runs int, err error) {
	defer m.s.BeginShortWait(readingTheStore).End()

	m.store, err = m.Open(ctx, m.s)
	if err != nil {
		return 0, err
	}

	return runner.CountRuns(ctx, m.store, m.Name)
}

// open opens a run whose history and direction q has. It refuses one that cannot begin, or asks about its blockers and returns
// [errAnswered]. The caller closes the run.
func (m *migration) open(q runner.Request) (openRun, error) {
	// At an approval the run ends and releases its lock, so that the answer can take as long as it needs.
	q.Store, q.EndForApproval = m.store, question.CanAsk(m.s)
	r, err := m.openRun(m.cmd, m.s, q)
	if blocked, ok := errors.AsType[*runner.BlockedError](err); ok {
		err = m.askOrRefuse(m.cmd.Context(), blocked.Verdict)
	}
	return r, err
}

// previewOrRefuse returns what a run would do, unless it would be refused.
func (m *migration) previewOrRefuse(ctx context.Context, r openRun) (dryRun, error) {
	d, err := m.preview(ctx, m.s, r)
	if err == nil && d.Refused != "" {
		err = console.Refusef("%s", d.Refused)
	}
	return d, err
}

// besideQuestion returns the writer for what a question is about. The question is on standard error, and so is a copy of its facts if
// standard output goes elsewhere.
func besideQuestion(s console.Streams) io.Writer {
	if question.CanAsk(s) && !s.PrintsToTerminal() {
		return io.MultiWriter(s.Err, s.Out)
	}
	return s.Out
}
