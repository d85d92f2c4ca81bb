// Package daemon is the command line of muster-agent and muster-peer. They differ in one value: the factory of their
// gossip mesh.
package daemon

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"strings"
	"syscall"
	"time"

	sd "github.com/coreos/go-systemd/v22/daemon"
	"github.com/coreos/go-systemd/v22/journal"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/node"
	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/hosts"
	"github.com/muster-dev/muster/internal/node/status"
)

// Exit codes, the same in all of Muster's binaries.
const (
	exitOK     = 0
	exitFailed = 1
	exitUsage  = 2
	exitDrift  = 3
	exitUnsafe = 4
	exitLocked = 5
)

// cleanupTimeout bounds the wait for a daemon that is about to stop, in cleanup.
const cleanupTimeout = 3 * time.Second

// Main runs a node binary and returns its exit code. It stops on SIGTERM and SIGINT, within two seconds.
func Main(name string, newMesh node.MeshFactory, args []string, stdout, stderr io.Writer) int {
	// Neither a closed terminal nor an attempt to reload may cut the node off from the API.
	signal.Ignore(syscall.SIGHUP)
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	printed := &errorTrackingWriter{Writer: stdout}
	toJournal, err := journal.StderrIsJournalStream()
	p := command{
		name: name, newMesh: newMesh, toJournal: toJournal && err == nil,
		stdout: &humanize.Sanitizer{W: printed}, stderr: &humanize.Sanitizer{W: stderr}, data: printed, width: terminalWidth(stdout),
	}
	if isDevice(stdout) {
		p.data = &humanize.Sanitizer{W: printed, KeepCredentials: true}
	}
	code := p.run(ctx, args)
	if printed.err != nil {
		return p.fail(exitFailed, fmt.Errorf("the output is not complete: %w", printed.err))
	}
	return code
}

// isDevice reports whether w is a character device, as terminals are.
func isDevice(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

// errorTrackingWriter records the first write error.
type errorTrackingWriter struct {
	io.Writer
	err error
}

func (o *errorTrackingWriter) Write(b []byte) (int, error) {
	n, err := o.Writer.Write(b)
	o.err = cmp.Or(o.err, err)
	return n, err
}

type command struct {
	name           string
	newMesh        node.MeshFactory
	stdout, stderr io.Writer
	data           io.Writer // stdout for JSON, which reaches a file or a pipe unchanged
	toJournal      bool      // systemd's journal reads stderr
	width          int       // of the terminal at stdout, in columns; 0 for a file or a pipe
}

func (p command) run(ctx context.Context, args []string) (exitCode int) {
	verb := "run"
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		verb, args = args[0], args[1:]
	}
	if verb == openHostsVerb && len(args) == 1 {
		// The helper ignores ctx: it must outlive the daemon when both get a signal.
		if err := runOpenHostsHelper(args[0]); err != nil {
			return p.fail(exitUsage, err)
		}
		return exitOK
	}
	if verb == "hold" {
		return p.runFloatingIP(ctx, args)
	}
	flags := flag.NewFlagSet(p.name, flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	path := flags.String("config", defaultConfig, "")
	output := flags.String("o", "", "")
	yes := flags.Bool("yes", false, "")
	beforeJoin := flags.Bool("before-join", false, "")
	version := flags.Bool("version", false, "")
	err := flags.Parse(args)
	switch {
	case errors.Is(err, flag.ErrHelp) || verb == "help":
		more := ""
		if p.newMesh != nil {
			more = fmt.Sprintf(peerUsage, p.name)
		}
		fmt.Fprintf(p.stdout, usage, p.name, more)
		return exitOK
	case err != nil:
		return p.badUsage("%v", err)
	case *version:
		verb = "version"
	}
	if problem := validateFlags(flags, verb, *output, *yes, *beforeJoin); problem != "" {
		return p.badUsage("%s", problem)
	}
	switch verb {
	case "version":
		fmt.Fprintln(p.stdout, p.name, Version())
		return exitOK
	case "status":
		return p.status(ctx, *path, *output)
	case "run", "check", "cleanup":
	default:
		return p.badUsage("unknown command %q", verb)
	}
	cfg, err := config.LoadConfig(*path)
	if err != nil {
		return p.fail(exitUsage, err)
	}
	switch verb {
	case "check":
		return p.runConfigCheck(cfg, *path, *beforeJoin)
	case "cleanup":
		return p.cleanup(ctx, cfg, *yes)
	}
	return p.runDaemon(ctx, cfg, *path)
}

// validateFlags returns what is wrong with a parsed command line; "" if nothing.
func validateFlags(flags *flag.FlagSet, verb, output string, yes, beforeJoin bool) string {
	switch {
	case flags.NArg() > 0:
		return fmt.Sprintf("unexpected argument %q", flags.Arg(0))
	case output != "" && output != "json":
		return fmt.Sprintf("-o %q; want json", output)
	case output != "" && verb != "status":
		return "-o is for status"
	case yes && verb != "cleanup":
		return "--yes is for cleanup"
	case beforeJoin && verb != "check":
		return "--before-join is for check"
	}
	return ""
}

func (p command) badUsage(format string, args ...any) (exitCode int) {
	return p.fail(exitUsage, fmt.Errorf(format+"; see "+p.name+" --help", args...))
}

// fail prints err to stderr and returns the exit code that it was given.
func (p command) fail(code int, err error) int {
	prefix := ""
	if p.toJournal {
		prefix = fmt.Sprintf("<%d>", priority(slog.LevelError))
	}
	fmt.Fprintf(p.stderr, "%s%s: %v\n", prefix, p.name, err)
	return code
}

func (p command) nodeOptions(log *slog.Logger) node.Options {
	return node.Options{
		Binary:  p.name,
		Version: Version(),
		NewMesh: p.newMesh,
		Log:     log,
		Notify: func(state string) {
			// Without systemd there is no socket to write to, which is not an error.
			_, _ = sd.SdNotify(false, state)
		},
		InheritedListeners: inheritedListeners(),
		StoreListeners:     storeListeners,
	}
}

func (p command) runDaemon(ctx context.Context, cfg config.Config, path string) (exitCode int) {
	// A node daemon is idle most of the time: its memory matters more than the cost of
	// collecting garbage.
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(50)
	}
	// The balancer's two event loops block in epoll_wait. With two spare Ps the scheduler
	// need not retake theirs and hand them back, which takes a tenth of the time that a
	// short connection costs.
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + 2)
	}
	log := newLogger(cfg.Log, p.stderr, p.toJournal)
	options := p.nodeOptions(log)
	options.ConfigFile = path
	hostsFile := cfg.Hosts.Path
	if cfg.Hosts.Disabled {
		hostsFile = ""
	}
	cfg.MoveWritableDirs(func(dir string) string { return writableDirPath(dir, log) })
	options.OpenHosts = RestrictWrites(hostsFile, cfg.WritableDirs(), log)
	n, err := node.New(cfg, options)
	if err != nil {
		return p.fail(exitUsage, &config.ConfigError{File: path, Err: err})
	}
	if err := n.Run(ctx); err != nil {
		if errors.Is(err, syscall.EADDRINUSE) {
			return p.fail(exitUsage, &config.ConfigError{File: path, Err: fmt.Errorf("%w; stop the other process, or choose another port", err)})
		}
		return p.fail(exitFailed, err)
	}
	return exitOK
}

// runConfigCheck checks the files that cfg names. beforeJoin tolerates those missing until the node joins its cluster.
func (p command) runConfigCheck(cfg config.Config, path string, beforeJoin bool) (exitCode int) {
	if cfg.Mesh != nil && p.newMesh == nil {
		return p.fail(exitUsage, &config.ConfigError{File: path, Err: fmt.Errorf("overlay.listen is set, but %s does not support gossip; run muster-peer", p.name)})
	}
	pending, awaited := cfg.CheckLateFiles(beforeJoin)
	if errors.Is(awaited, os.ErrNotExist) {
		awaited = fmt.Errorf("%w; if the node has yet to join its cluster, add --before-join", awaited)
	}
	if err := errors.Join(cfg.CheckFiles(), awaited); err != nil {
		return p.fail(exitUsage, &config.ConfigError{File: path, Err: err})
	}
	fmt.Fprintf(p.stdout, "%s: %s node %s of %s\n", path, cfg.Role, cfg.Node, cfg.Cluster)
	for _, missing := range pending {
		fmt.Fprintln(p.stdout, "not there yet:", missing)
	}
	return exitOK
}

// cleanup removes the hosts file block that a daemon with this configuration has written, and no other: kOps writes its
// own between the same guards, and its nodes depend on it.
func (p command) cleanup(ctx context.Context, cfg config.Config, yes bool) (exitCode int) {
	path := cfg.Hosts.Path
	if cfg.Hosts.Disabled {
		fmt.Fprintf(p.stdout, "nothing to remove from %s, because hosts.disabled is set", path)
		return exitOK
	}
	if !yes {
		return p.fail(exitUsage, fmt.Errorf("cleanup removes the hosts block from %s, so clients that use its names lose the API; add --yes", path))
	}
	ctx, cancel := context.WithTimeout(ctx, cleanupTimeout)
	defer cancel()
	file, err := hosts.Open(ctx, hosts.Config{Path: path, StateDir: cfg.StateDir})
	if errors.Is(err, hosts.ErrLocked) {
		return p.fail(exitLocked, fmt.Errorf("%w; stop the daemon first", err))
	}
	if err != nil {
		return p.fail(exitFailed, err)
	}
	defer file.Close()
	foreign, err := file.HasForeignBlock()
	if err != nil {
		return p.fail(exitFailed, err)
	}
	if foreign {
		return p.fail(exitUnsafe, fmt.Errorf("the block in %s was written by other software, such as kOps: %s has no record of it; if nothing needs its names, remove it by hand", path, cfg.StateDir))
	}
	if err := file.Remove(ctx); err != nil {
		return p.fail(exitFailed, err)
	}
	fmt.Fprintln(p.stdout, "no hosts block of Muster's is left in", path)
	return exitOK
}

// status prints the report of the running daemon.
func (p command) status(ctx context.Context, path, output string) (exitCode int) {
	cfg, configErr := config.LoadConfig(path)
	if configErr != nil {
		if !p.mayRunAsProtokube(path) {
			return p.fail(exitUsage, configErr)
		}
		cfg.Status.Listen.AddrPort = netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), config.StatusPort)
	}
	report, err := status.FetchReport(ctx, cfg.Status)
	switch {
	case err != nil && configErr != nil:
		return p.fail(exitUsage, configErr)
	case err != nil:
		return p.fail(exitFailed, fmt.Errorf("the daemon does not respond: %w; is %s running?", err, p.name))
	}
	if output == "json" {
		enc := json.NewEncoder(p.data)
		enc.SetIndent("", "  ")
		if err := enc.Encode(report); err != nil {
			return p.fail(exitFailed, err)
		}
	} else {
		printReport(p.stdout, report, time.Now(), p.width)
	}
	if len(report.Problems) > 0 {
		return exitDrift
	}
	return exitOK
}

const defaultConfig = "/etc/muster/node.yaml"

// mayRunAsProtokube reports whether a daemon may be running here without a configuration, as it does in protokube's
// place.
func (p command) mayRunAsProtokube(path string) bool {
	_, err := os.Stat(path)
	return p.newMesh != nil && path == defaultConfig && errors.Is(err, os.ErrNotExist)
}

// newLogger returns the daemon's log; toJournal says that systemd's journal reads it.
func newLogger(cfg config.Log, to io.Writer, toJournal bool) *slog.Logger {
	var level slog.Level
	_ = level.UnmarshalText([]byte(cfg.Level)) // validated
	opts := &slog.HandlerOptions{Level: level}
	lines := &priorityWriter{to: to}
	if toJournal {
		to = lines
	}
	var handler slog.Handler
	if cfg.Format == "json" {
		handler = slog.NewJSONHandler(to, opts)
	} else {
		if toJournal {
			opts.ReplaceAttr = withoutTime
		}
		handler = slog.NewTextHandler(to, opts)
	}
	if toJournal {
		handler = journalHandler{handler, lines}
	}
	return slog.New(handler)
}

// version is the release version; the linker sets it.
var version string

// Version returns the version set by the linker, or else the module's version from the build information.
func Version() string {
	if version != "" {
		return version
	}
	info, ok := debug.ReadBuildInfo()
	if !ok || info.Main.Version == "" {
		return "(devel)"
	}
	return info.Main.Version
}
