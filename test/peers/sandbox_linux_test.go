package peers

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// router is the sandbox's own address. It is the nodes' gateway, and serves the AWS and Kubernetes APIs.
const router = "10.0.0.1"

const sandboxVariable = "MUSTER_PEERS_SANDBOX"

// sandboxDir is a tmpfs for all files. It is empty outside the sandbox.
var sandboxDir = os.Getenv(sandboxVariable)

func TestMain(m *testing.M) {
	flag.Set("test.parallel", "32") // the tests only wait
	flag.Parse()
	switch {
	case sandboxDir != "":
		if err := setUpSandbox(); err != nil {
			log.Fatalf("set up the sandbox: %v", err)
		}
	case os.Getenv("MUSTER_BIN") != "" && os.Getuid() == 0:
		if err := runInSandbox(); err != nil {
			log.Fatalf("sandbox: %v", err)
		}
		return
	}
	m.Run()
}

// requireSandbox skips a test that does not run in the sandbox.
func requireSandbox(t *testing.T) {
	t.Helper()
	fixture.Env(t, "MUSTER_BIN")
	if sandboxDir == "" {
		fixture.Missing(t, "network namespaces need root")
	}
}

// runInSandbox runs this test binary again, as process 1 of new namespaces.
func runInSandbox() error {
	dir, err := os.MkdirTemp("", "peers") // short, for Unix sockets
	if err != nil {
		return err
	}
	defer os.Remove(dir)
	runtime.LockOSThread() // Pdeathsig follows the thread
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	cmd := exec.CommandContext(ctx, "/proc/self/exe", os.Args[1:]...)
	cmd.Env = append(os.Environ(), sandboxVariable+"="+dir)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWPID, Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL,
	}
	return cmd.Run()
}

// setUpSandbox makes this namespace a router. As in a VPC, packets to an address without an instance get no answer.
func setUpSandbox() error {
	if addrs, err := net.InterfaceAddrs(); err != nil || len(addrs) > 0 || os.Getpid() != 1 {
		return errors.Join(err, fmt.Errorf("$%s is set, but this process is not in new namespaces", sandboxVariable))
	}
	return shell(`mount -n -t proc proc /proc; mount -n -t tmpfs tmpfs %[1]s
		mkdir %[1]s/bin; mount -n --bind "$MUSTER_BIN" %[1]s/bin
		echo 1 > /proc/sys/net/ipv4/ip_forward
		ip link set lo up; ip address add %[2]s/32 dev lo; ip route add blackhole default`, sandboxDir, router)
}

func shell(format string, args ...any) error {
	script := fmt.Sprintf(format, args...)
	if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", script, err, strings.TrimSpace(string(out)))
	}
	return nil
}

// binary returns the path of a file of $MUSTER_BIN in the sandbox. A node has its own /srv and /var/lib, which would hide
// a clone there.
func binary(name string) string { return filepath.Join(sandboxDir, "bin", name) }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func writeFile(t *testing.T, path, content string) {
	t.Helper()
	check(t, os.MkdirAll(filepath.Dir(path), 0o755))
	check(t, os.WriteFile(path, []byte(content), 0o644))
}
