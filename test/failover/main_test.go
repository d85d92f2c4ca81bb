package failover

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/rehearse/lab/netns"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// TestMain makes the test binary the programs on the nodes, too.
func TestMain(m *testing.M) {
	if len(os.Args) < 2 || strings.HasPrefix(os.Args[1], "-test.") {
		os.Exit(m.Run())
	}
	// Clients and servers share the machine with the agent that is measured: use as
	// little of it as possible. See also newClients.
	debug.SetGCPercent(400)
	err := fmt.Errorf("unknown verb %q", os.Args[1])
	switch args := os.Args[2:]; os.Args[1] {
	case netns.HoldVerb:
		err = netns.HoldMain(args)
	case netns.EnterVerb:
		err = netns.EnterMain(args)
	case "server":
		err = serveMain(args)
	case "clients":
		err = clientsMain(args)
	case "crowd":
		err = crowdMain(args)
	case "activated":
		err = activatedMain(args)
	}
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

// binariesDir returns the directory of the built binaries, and skips the test where they cannot run in namespaces.
func binariesDir(t testing.TB) string {
	t.Helper()
	bin := fixture.Env(t, "MUSTER_BIN")
	if err := netns.Check(); err != nil {
		fixture.Missing(t, "%v", err)
	}
	return bin
}

// lengthOf returns how long a run with random faults lasts, by a variable such as SOAKTIME.
func lengthOf(t *testing.T, variable string) (length time.Duration) {
	t.Helper()
	length = 30 * time.Second
	if text := os.Getenv(variable); text != "" {
		var err error
		if length, err = time.ParseDuration(text); err != nil {
			t.Fatal(err)
		}
	}
	return length
}

func run(ctx context.Context, binaryPath string, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	if out, err := exec.CommandContext(ctx, binaryPath, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s %q: %w: %s", binaryPath, args, err, out)
	}
	return nil
}
