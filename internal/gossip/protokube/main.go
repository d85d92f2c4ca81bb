package protokube

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"syscall"

	sd "github.com/coreos/go-systemd/v22/daemon"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/node/config"
	hostdaemon "github.com/muster-dev/muster/internal/node/daemon"
)

// The exit codes of this mode.
const (
	exitOK     = 0
	exitFailed = 1
	exitUsage  = 2
)

// Main runs the daemon that replaces protokube, and returns its exit code. name is the binary's name in messages, and
// open creates the gossip mesh. It stops on SIGTERM and SIGINT.
func Main(name string, open OpenFunc, clouds Clouds, args []string, stdout, stderr io.Writer) int {
	fail := func(code int, err error) int {
		fmt.Fprintf(stderr, "%s: %s\n", name, humanize.JoinedErrors(err))
		return code
	}
	// Neither a closed terminal nor a request to reload may cut the node off from the API.
	signal.Ignore(syscall.SIGHUP)
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	cfg, err := configureStart(ctx, unitArgs(args, os.Getenv), clouds, stderr)
	if errors.Is(err, flag.ErrHelp) {
		fmt.Fprintf(stdout, usage, name)
		return exitOK
	}
	if err != nil {
		code := exitCode(err)
		if code != exitFailed { // the cloud may answer next time
			execRealProtokube(name, err, stderr)
		}
		return fail(code, fmt.Errorf("%w; see %s %s --help", err, name, Verb))
	}
	// A peer wakes up many times a second for a few microseconds. With a second P the scheduler wakes another thread each time, to look
	// for work that is not there.
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(1)
	}
	log := cfg.newLogger(stderr)
	notify := func(state string) {
		// Without systemd this does nothing.
		_, _ = sd.SdNotify(false, state)
	}
	run, err := prepare(cfg, open, notify, log)
	if err != nil {
		execRealProtokube(name, err, stderr)
		return fail(exitUsage, err)
	}
	if err := startWatchdog(notify); err != nil {
		return fail(exitFailed, err)
	}
	switch err := run(ctx); {
	case errors.Is(err, syscall.EADDRINUSE):
		return fail(exitUsage, fmt.Errorf("%w; stop protokube, or choose another port", err))
	case err != nil:
		return fail(exitFailed, err)
	}
	return exitOK
}

func (c Config) newLogger(to io.Writer) *slog.Logger {
	level := slog.LevelInfo
	if c.Verbosity >= 6 {
		level = slog.LevelDebug
	}
	return hostdaemon.Logger(config.Log{Level: level.String()}, to)
}

// prepare returns a function that sandboxes this process and runs the daemon. The sandbox must wait until the daemon is
// sure to run, because a real protokube started instead would inherit it.
func prepare(cfg Config, open OpenFunc, notify func(string), log *slog.Logger) (run func(context.Context) error, err error) {
	if cfg.AddonsOnly {
		return func(ctx context.Context) error {
			hostdaemon.RestrictWrites("", cfg.writableDirs(), log)
			return runAddonsOnly(ctx, cfg, notify, log)
		}, nil
	}
	d, err := newDaemon(cfg, open, notify, log)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) error {
		logWarnings(cfg, log)
		d.openHosts = hostdaemon.RestrictWrites(cfg.HostsFile, cfg.writableDirs(), log)
		return d.run(ctx)
	}, nil
}

// logWarnings logs the configuration, and what an operator should know about it, once.
func logWarnings(cfg Config, log *slog.Logger) {
	slices.Sort(cfg.secretFlags)
	for _, flag := range cfg.secretFlags {
		log.Warn("every user on the node can read a secret on the command line", "flag", flag, "instead", flag+"-file")
	}
	if cfg.Primary.Protocol == cluster.ProtocolMesh && len(cfg.Primary.Secret) == 0 {
		log.Warn("the gossip mesh has no secret: anyone who can reach its port can change any record", "listen", cfg.Primary.Listen.String())
	}
	if cfg.selfErr != nil {
		log.Warn("cannot look up this instance in the cloud API; using the saved node and cluster names", "err", cfg.selfErr)
	}
	log.Info("replacing protokube", "cluster", cfg.Cluster, "node", cfg.Node, "primary", cfg.Primary.Protocol,
		"secondary", cfg.Secondary.Protocol, "channel", legacy.Channel, "networks", fmt.Sprint(cfg.Networks), "names", strings.Join(cfg.Names, ","))
}
