package migratecmd

import (
	"context"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/cmdflags"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/findings"
	"github.com/muster-dev/muster/internal/cli/question"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/runstate"
	"github.com/muster-dev/muster/internal/shell"
)

// A migration is one call of muster migrate. It decides what comes next and asks for it; the run is that of muster reconcile.
type migration struct {
	reconcileOptions
	planFlags cmdflags.Plan
	dryRun    bool

	cmd   *cobra.Command
	s     console.Streams
	store store.Store
}

// NewMigrate returns the command muster migrate, which always does the next thing: start a migration, continue it, or show
// that it is done.
func NewMigrate(s console.Streams) *cobra.Command {
	m := &migration{s: s}
	m.downloads, m.output, m.short = new(kopsDownloads), "text", true
	m.cmd = &cobra.Command{
		Use:   "migrate [NAME]",
		Short: "Check, plan, ask, migrate. Run it again to continue",
		Long: `migrate checks a cluster, shows the plan, asks, and migrates it to DNS mode None. Run it
again, on any machine, to continue a run that has stopped. Without a terminal it asks
nothing: it is a dry run, or with --yes it runs until a step needs approval.

Exit codes: 0 done, or ready (dry run); 1 failed; 2 something is missing or invalid;
3 waits for you; 4 blocked; 5 another process has the lock; 130 interrupted`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := m.parse(args); err != nil {
				return err
			}
			defer m.close()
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
	m.downloads.addTo(m.cmd)
	f := m.cmd.Flags()
	f.BoolVar(&m.dryRun, "dry-run", false, "change nothing; with -v, list every command and resource")
	f.Lookup("yes").Usage = "start or continue without asking; it approves no step"
	f.Lookup("verbose").Usage = "print more"
	f.Lookup(kopsFlag).Usage = "the kOps `binary` that migrates (default: found, or downloaded)"
	f.Lookup(kopsBeforeFlag).Usage = "the kOps `binary` that a rollback needs (default: found, or downloaded)"
	groupFlags(m.cmd)
	console.ShortHelp(m.cmd, "state", "dry-run", "yes", "to-kops", "max-away", "download-kops", "verbose")
}

// parse checks the command line, before any request.
func (m *migration) parse(args []string) error {
	fromContext, err := m.ParseNameOrContext(m.cmd, args, m.kubeFlags())
	switch {
	case err != nil:
		return err
	case m.yes && m.dryRun:
		return console.Usagef("--yes and --dry-run cannot be combined; pass only one")
	case m.yes && fromContext:
		return console.Usagef("--yes does not take the cluster from the kubectl context; name it: %s", m.Shell().Muster("migrate").Add("--yes"))
	}
	if _, err := m.planFlags.Options(cluster.None); err != nil {
		return err
	}
	if _, err := m.checkFlags(); err != nil {
		return err
	}
	m.accepted, err = findings.ReadAccepted(m.cmd.Context(), m.s, m.accept)
	return err
}

// mayChange reports whether the command may change the cluster: with --yes, or after an answer.
func (m *migration) mayChange() bool { return m.yes || !m.dryRun && question.CanAsk(m.s) }

// next continues the cluster's run, or starts one if none is unfinished.
func (m *migration) next(ctx context.Context) (err error) {
	if m.store, err = m.Open(ctx, m.s); err != nil {
		return err
	}
	reading, cancel := context.WithTimeout(ctx, statestore.Timeout)
	defer cancel()
	record, err := runstate.Current(reading, m.store, m.Name)
	if errors.Is(err, runstate.ErrNoRun) {
		return m.start(ctx, nil)
	}
	if err != nil {
		return err
	}
	at, err := m.readRunState(ctx, m.s)
	switch {
	case err != nil:
		return err
	case at.status.Over != "":
		return m.start(ctx, &record)
	}
	return m.resume(ctx, at)
}

// prepareRun returns the configuration of a plan's run in one direction, from its journal as it is now.
func (m *migration) prepareRun(ctx context.Context, file plan.File, d journal.Direction) (cfg reconcile.Config, err error) {
	m.close()
	if m.history, err = readHistory(ctx, m.store, file); err != nil {
		return cfg, err
	}
	cfg = reconcile.Config{Plan: file, Store: m.store, Direction: d}
	switch err = m.prepare(m.cmd, m.s, &cfg); {
	case err != nil:
	case m.unpreviewed != nil:
		err = m.unpreviewed
	case m.isBlocked():
		err = m.refuse(*m.verdict)
	}
	return cfg, err
}

// prepareAndPreview is [migration.prepareRun], and returns what that run would do.
func (m *migration) prepareAndPreview(ctx context.Context, file plan.File, direction journal.Direction) (dryRun, error) {
	cfg, err := m.prepareRun(ctx, file, direction)
	if err != nil {
		return dryRun{}, err
	}
	d, err := m.preview(ctx, m.s, cfg)
	if err == nil && d.Refused != "" {
		err = console.Refusef("%s", d.Refused)
	}
	return d, err
}

// again returns the command that the operator types to go on. It names what a new process cannot find by itself.
func (m *migration) again() shell.Line {
	names := slices.Concat([]string{"kubeconfig", "context", "accept", overridesFlag, "target-dir", terraformFlag, replaceCredentialsFlag}, cmdflags.PlanFlags)
	return m.Shell().Muster("migrate").Add("%s", cmdflags.Given(m.cmd, names...))
}
