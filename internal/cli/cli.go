// Package cli is muster as a program: the root command, signals, the hidden verbs by
// which it runs its own processes, exit codes, and what a mistyped command line probably
// meant. The transcripts in testdata run all of it.
//
// It has no commands but version. Those are in the packages below it whose names end in
// cmd, in groups that do not import one another; what several groups share is below
// them, in statestore, cmdflags and console. None of it decides anything about
// clusters: commands read flags, call the packages that do the work, and print.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/muster-dev/muster/internal/audit/iam/policy"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/labcmd"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/awslogin"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/daemon"
	"github.com/muster-dev/muster/internal/rehearse/lab"
	"github.com/muster-dev/muster/internal/rehearse/lab/netns"
)

// The exit codes of muster.
const (
	ExitOK          = 0
	ExitFailed      = 1
	ExitUsage       = 2
	ExitFindings    = 3
	ExitRefused     = 4
	ExitLocked      = 5
	ExitInterrupted = 130
)

// Main runs muster and returns its exit code.
func Main(args []string, in io.Reader, out, errw io.Writer) int {
	// The lab's own processes come first: they are no commands, and their
	// supervisor stops them.
	if len(args) > 0 {
		if code, ok := runHiddenCommand(args, errw); ok {
			return code
		}
	}
	// A closed pipe, as with head, must be a write error: SIGPIPE would kill the process and leave a lab's directory
	// behind.
	signal.Ignore(syscall.SIGPIPE)
	ctx, stop := signal.NotifyContext(context.Background(), interruptSignals()...)
	defer stop()
	return Run(ctx, console.Streams{In: in, Out: out, Err: errw}, args)
}

// interruptSignals returns the signals that stop a command gracefully. They include SIGHUP, which ends an ssh session,
// unless it is ignored, as under nohup.
func interruptSignals() []os.Signal {
	all := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) {
		all = append(all, syscall.SIGHUP)
	}
	return all
}

// Run runs one command until it is done or ctx ends.
func Run(ctx context.Context, s console.Streams, args []string) int {
	printed := &console.Output{W: s.Out}
	s.Out, s.Err = printed, console.Messages(s.Err)
	root := newRoot(s)
	root.PersistentPreRun = func(cmd *cobra.Command, _ []string) {
		if printsProse(cmd) {
			printed.Fold()
			printed.Sanitize()
		} else {
			printed.EscapeOnTerminal()
		}
	}
	root.SetArgs(args)
	root.SetIn(s.In)
	root.SetOut(s.Out)
	root.SetErr(s.Err)
	err := root.ExecuteContext(awslogin.NewContext(ctx))
	printed.Flush()
	if err != nil && ctx.Err() != nil {
		fmt.Fprintln(s.Err, "muster: interrupted")
		return ExitInterrupted
	}
	switch unwritten, left := printed.Failed(); {
	case unwritten == nil:
	case !left:
		err = outputError(err, unwritten)
	case errors.Is(err, unwritten):
		err = nil // a streaming command whose reader went away
	}
	if err == nil {
		return ExitOK
	}
	text := err.Error()
	if miss, ok := errors.AsType[console.CommandLineError](err); ok {
		text = withSuggestion(miss, args)
	}
	if text != "" {
		fmt.Fprintln(s.Err, "muster: "+strings.TrimPrefix(text, "muster: "))
	}
	return exitCode(err)
}

// documentCommands print a manifest, a diff, a policy or a script, regardless of -o.
var documentCommands = []string{
	"create", "edit", "replace", "export", "install", "uninstall", "patch", "trial",
	"terraform targets", "iam render", "iam operator-policy", "iam operator-roles", "probe", "completion", cobra.ShellCompRequestCmd,
}

// printsProse reports whether a command's output is human-readable text, which may be folded and sanitized. Other output is data,
// which reaches a file or a pipe unchanged.
func printsProse(cmd *cobra.Command) bool {
	if cmd.Flags().Changed("spec-changes") {
		return false
	}
	if slices.ContainsFunc(documentCommands, func(path string) bool { return strings.HasPrefix(cmd.CommandPath(), cmd.Root().Name()+" "+path) }) {
		return false
	}
	format, _ := cmd.Flags().GetString("output") // empty without the flag
	return slices.Contains([]string{"", "text", "table", "wide"}, format) || filepath.Ext(format) != ""
}

// outputError returns the error of a command whose output could not be written. The command has failed regardless of
// its own result, which is kept in the message.
func outputError(err, unwritten error) error {
	if err == nil || err.Error() == "" || errors.Is(err, unwritten) {
		return fmt.Errorf("the output is not complete: %w", unwritten)
	}
	return fmt.Errorf("%v; and the output is not complete: %w", err, unwritten)
}

// Commands returns the tree of muster's commands, for manual pages and the like. [Run]
// runs them.
func Commands() *cobra.Command {
	return newRoot(console.Streams{In: strings.NewReader(""), Out: io.Discard, Err: io.Discard})
}

// exitCode is the one place where errors become numbers.
func exitCode(err error) int {
	switch {
	case hasErrorType[*reconcile.UnfinishedError](err): // the codes below promise that nothing was changed
		return ExitFailed
	case hasErrorType[console.Refusal](err), hasErrorType[*reconcile.RefusedError](err):
		return ExitRefused
	case hasErrorType[*lock.HeldError](err):
		return ExitLocked
	case hasErrorType[console.Findings](err):
		return ExitFindings
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT): // the path was good
		return ExitFailed
	case hasErrorType[console.UsageError](err), hasErrorType[console.CommandLineError](err), hasErrorType[*cluster.SpecError](err), hasErrorType[*config.ConfigError](err),
		hasErrorType[*lab.UsageError](err), hasErrorType[*plan.FileError](err), hasErrorType[*plan.SizeError](err),
		hasErrorType[*policy.SyntaxError](err), hasErrorType[*kube.ConfigError](err), hasErrorType[*runner.InputError](err), hasErrorType[*store.Error](err):
		return ExitUsage
	default:
		return ExitFailed
	}
}

func hasErrorType[E error](err error) bool { return errors.As(err, new(E)) }

func newRoot(s console.Streams) *cobra.Command {
	root := &cobra.Command{
		Use:   "muster",
		Short: "Migrate kOps clusters off gossip DNS",
		Long: `Muster migrates a kOps cluster from gossip DNS to the DNS mode None, which kOps
1.37 requires. With a load balancer, it installs no daemon on your nodes.

  muster migrate NAME

Its defaults are those of kOps: KOPS_CLUSTER_NAME names the cluster, and
KOPS_STATE_STORE or ~/.kops.yaml the state store.

` + console.ExitCodes,
		Version:       daemon.Version(),
		SilenceErrors: true,
		SilenceUsage:  true,
		RunE:          func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return console.CommandLinef(cmd, "unknown command %q", args[0])
			}
			return nil
		},
	}
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if args := cmd.Flags().Args(); cmd == root && len(args) > 0 {
			err = fmt.Errorf("unknown command %q", args[0]) // and so are its flags
		}
		return console.CommandLinef(cmd, "%v", err)
	})
	for _, g := range commandGroups(s) {
		root.AddGroup(&cobra.Group{ID: g.title, Title: g.title + ":"})
		for _, c := range g.commands {
			c.GroupID = g.title
			if !c.Runnable() { // a command that needs a subcommand; cobra would accept any word, and exit 0
				c.Args, c.RunE = console.NoArgs, root.RunE
			}
			root.AddCommand(c)
		}
	}
	root.AddCommand(newVersion(s))
	setHelp(root)
	forEachCommand(root, func(c *cobra.Command) {
		console.AddHelpAll(c)
		addYesShorthand(c.Flags())
	})
	return root
}

// forEachCommand calls f for a command and all below it.
func forEachCommand(c *cobra.Command, f func(*cobra.Command)) {
	f(c)
	for _, sub := range c.Commands() {
		forEachCommand(sub, f)
	}
}

// addYesShorthand makes -y mean --yes, as in kOps.
func addYesShorthand(flags *pflag.FlagSet) {
	yes := flags.Lookup("yes")
	if yes == nil || yes.Shorthand != "" {
		return
	}
	yes.Shorthand = "y"
	rebuilt := pflag.NewFlagSet(flags.Name(), pflag.ContinueOnError) // a set learns a shorthand only when the flag is added
	rebuilt.SetOutput(flags.Output())
	flags.VisitAll(rebuilt.AddFlag)
	*flags = *rebuilt
}

// commandGroup is a section of the command list in muster help all.
type commandGroup struct {
	title    string
	commands []*cobra.Command
}

// runHiddenCommand runs one of the lab's helper processes; ok is false if args name none.
func runHiddenCommand(args []string, errw io.Writer) (code int, ok bool) {
	var err error
	switch args[0] {
	case lab.ProcessVerb:
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		err = lab.ProcessMain(ctx, args[1:], slog.New(slog.NewTextHandler(errw, nil)))
	case labcmd.SuperviseVerb:
		err = labcmd.Supervise(args[1:], slog.New(slog.NewTextHandler(errw, nil)))
	case netns.HoldVerb:
		err = netns.HoldMain(args[1:])
	case netns.EnterVerb:
		err = netns.EnterMain(args[1:])
	default:
		return 0, false
	}
	if err != nil {
		fmt.Fprintf(errw, "muster %s: %v\n", args[0], err)
		return ExitFailed, true
	}
	return ExitOK, true
}
