package protokube

import (
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/muster-dev/muster/internal/humanize"
)

// RealProtokubeEnv is the environment variable in which the drop-in for protokube's unit gives the path of the real
// protokube. The drop-in mounts this binary over protokube, so that kOps's own command line starts it, whatever kOps's
// flags are and whenever they change.
const RealProtokubeEnv = "MUSTER_PROTOKUBE"

// extraArgsEnv holds this binary's own flags, which are not on kOps's command line.
const extraArgsEnv = "MUSTER_ARGS"

// watchdogMicros is the systemd watchdog timeout in protokube's unit. It is not set in the drop-in, because a real
// protokube that runs there never notifies systemd.
const watchdogMicros = "30000000"

// unitArgs returns the arguments with those that an administrator has added to protokube's unit.
func unitArgs(args []string, getenv func(string) string) []string {
	if getenv(RealProtokubeEnv) == "" {
		return args
	}
	return append(append([]string{}, args...), strings.Fields(getenv(extraArgsEnv))...)
}

// startWatchdog asks systemd to restart this program if it hangs.
func startWatchdog(notify func(string)) error {
	if os.Getenv(RealProtokubeEnv) == "" {
		return nil
	}
	notify("WATCHDOG_USEC=" + watchdogMicros)
	return os.Setenv("WATCHDOG_USEC", watchdogMicros)
}

// execRealProtokube replaces this process with the real protokube, so that a configuration that Muster cannot start
// with does not cost the node its gossip. It returns only outside protokube's unit, or if the exec fails.
func execRealProtokube(name string, cause error, stderr io.Writer) {
	path := os.Getenv(RealProtokubeEnv)
	if path == "" {
		return
	}
	// Prevent an exec loop, whatever binary is at that path.
	if err := os.Unsetenv(RealProtokubeEnv); err != nil {
		return
	}
	signal.Reset(syscall.SIGHUP)
	fmt.Fprintf(stderr, "%s: %s; starting protokube instead", name, humanize.JoinedErrors(cause))
	err := syscall.Exec(path, append([]string{path}, os.Args[1:]...), os.Environ())
	fmt.Fprintf(stderr, "%s: start %s: %v\n", name, path, err)
}
