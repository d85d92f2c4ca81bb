//go:build linux

// Package offline runs a package's tests in a network namespace with nothing but a loopback interface. Emulated clusters have
// addresses that may be somebody's on this machine's network, and muster probes them. It needs root.
package offline

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// insideVariable tells the test binary that it runs in the namespace.
const insideVariable = "MUSTER_TEST_OFFLINE"

// In the namespace, the addresses of these networks are local, so that tests can serve there.
const (
	clusterNetwork = "172.20.0.0/15" // kOps's default on AWS, and the range of its trial copy
	PrivateNetwork = "10.0.0.0/8"
	PublicNetwork  = "198.18.0.0/16"
)

// Inside reports whether this process runs in the namespace.
func Inside() bool { return os.Getenv(insideVariable) != "" }

// Enter runs the test binary again in the namespace, and exits with its exit code. It returns in that second process, and
// without root. TestMain calls it.
func Enter() {
	if os.Getuid() != 0 || Inside() {
		return
	}
	err := run(os.Stdout, os.Stderr, nil, os.Args[1:])
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		os.Exit(exit.ExitCode())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "run the tests in a network namespace:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

// Resolve gives some hosts an address in the namespace, until the test ends.
func Resolve(t testing.TB, address string, hosts ...string) {
	t.Helper()
	if !Inside() {
		t.Fatal("outside the namespace, /etc/hosts is that of the machine")
	}

	before, err := os.ReadFile("/etc/hosts")
	if err != nil {
		t.Fatal(err)
	}
	write := func(text string) {
		if err := os.WriteFile("/etc/hosts", []byte(text), 0o644); err != nil {
			t.Error(err)
		}
	}

	write(string(before) + address + "\t" + strings.Join(hosts, " ") + "\n")
	t.Cleanup(func() { write(string(before)) })
}

// run runs the test binary in a new namespace, with additional environment variables.
func run(stdout, stderr io.Writer, env, args []string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "muster-offline")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	hosts := filepath.Join(dir, "hosts")
	if err := os.WriteFile(hosts, []byte("127.0.0.1\tlocalhost\n"+downloadAddress+"\t"+strings.Join(servedHosts, " ")+"\n"), 0o644); err != nil {
		return err
	}
	setup := "mount --make-rprivate / && mount --bind " + hosts + " /etc/hosts && ip link set lo up"
	for _, network := range []string{clusterNetwork, PrivateNetwork, PublicNetwork} {
		setup += " && ip route add local " + network + " dev lo"
	}
	setup += ` && exec "$0" "$@"`
	cmd := exec.Command("/bin/sh", append([]string{"-c", setup, self}, args...)...)
	cmd.Env = slices.Concat(os.Environ(), env, []string{insideVariable + "=yes"})
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, stdout, stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	return cmd.Run()
}
