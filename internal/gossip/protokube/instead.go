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

// RealVariable is the variable in which the drop-in for protokube's unit says where the real protokube is. The drop-in mounts this
// program over it, so that kOps's own command line starts this one, with kOps's flags, whatever they are and whenever kOps changes them.
const RealVariable = "MUSTER_PROTOKUBE"

// argsVariable has this program's own flags, which kOps's command line has not.
const argsVariable = "MUSTER_ARGS"

// watchdogMicros is how long this program may be silent in protokube's unit. It is not in the drop-in, because a real protokube that
// runs there says nothing at all.
const watchdogMicros = "30000000"

// unitArgs returns the arguments with those that an administrator has added to protokube's unit.
func unitArgs(args []string, getenv func(string) string) []string {
	if getenv(RealVariable) == "" {
		return args
	}
	return append(append([]string{}, args...), strings.Fields(getenv(argsVariable))...)
}

// startWatchdog asks systemd to restart this program if it hangs.
func startWatchdog(notify func(string)) error {
	if os.Getenv(RealVariable) == "" {
		return nil
	}
	notify("WATCHDOG_USEC=" + watchdogMicros)
	return os.Setenv("WATCHDOG_USEC", watchdogMicros)
}

// giveWay replaces this program by the real protokube, if it stands in its unit: what this program cannot be started with must not cost
// the node its gossip. It returns only if there is nobody to give way to.
func giveWay(name string, cause error, stderr io.Writer) {
	path := os.Getenv(RealVariable)
	if path == "" {
		return
	}
	// The real one must not come back here, whatever lies at that path.
	if err := os.Unsetenv(RealVariable); err != nil {
		return
	}
	signal.Reset(syscall.SIGHUP)
	fmt.Fprintf(stderr, "%s: %s; starting protokube instead", name, humanize.JoinedErrors(cause))
	err := syscall.Exec(path, append([]string{path}, os.Args[1:]...), os.Environ())
	fmt.Fprintf(stderr, "%s: start %s: %v\n", name, path, err)
}
