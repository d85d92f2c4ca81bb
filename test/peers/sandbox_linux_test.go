package peers

import (
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/sandbox"
)

// router is the sandbox's own address. It is the nodes' gateway, and serves the AWS and Kubernetes APIs.
const router = "10.0.0.1"

func TestMain(m *testing.M) {
	sandbox.Main()
	flag.Set("test.parallel", "32") // the tests only wait
	flag.Parse()
	switch {
	case sandbox.Inside():
		if err := setUpSandbox(); err != nil {
			log.Fatalf("set up the sandbox: %v", err)
		}
	case os.Getenv("MUSTER_BIN") != "" && os.Getuid() == 0:
		cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
		if err := sandbox.Run(cmd); err != nil {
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
	if !sandbox.Inside() {
		fixture.Missing(t, "network namespaces need root")
	}
}

// setUpSandbox makes this namespace a router. As in a VPC, packets to an address without an instance get no answer.
func setUpSandbox() error {
	if err := sandbox.Setup(nil); err != nil {
		return err
	}
	return shell(`mkdir %[1]s/bin; mount -n --bind "$MUSTER_BIN" %[1]s/bin
		echo 1 > /proc/sys/net/ipv4/ip_forward
		ip link set lo up; ip address add %[2]s/32 dev lo; ip route add blackhole default`, sandbox.Dir, router)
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
func binary(name string) string { return filepath.Join(sandbox.Dir, "bin", name) }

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
