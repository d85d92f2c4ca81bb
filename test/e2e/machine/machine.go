//go:build linux

// Package machine boots Debian with systemd and cloud-init in namespaces, as a fake virtual machine.
//
// A machine's disk is an overlay over a read-only image, and survives reboots. Its only interface is a veth whose other
// end is in the caller's network namespace, which routes between machines. The kernel is shared, so a machine gets a
// /proc/sys of plain files, except for the settings that belong to its own namespaces.
package machine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-dev/muster/internal/testing/sandbox"
)

// Config describes a machine.
type Config struct {
	Name    string            // unique
	Image   []string          // directories that make up the root file system, topmost first
	Volumes map[string]string // directories that outlive the machine, by mount point

	Addr       netip.Addr
	SubnetBits int          // the length of Addr's prefix, by default 32; the subnet too is reached through Gateway
	MAC        string       // unique; names the router's end of the veth
	Gateway    netip.Addr   // an address of the caller's network namespace
	Pods       netip.Prefix // is routed to the machine; may be zero
}

// Every machine has SharedDir at SharedMount.
const (
	SharedDir   = sandbox.Dir + "/shared"
	SharedMount = "/.shared"
)

// ShutdownTimeout is how long systemd may take to stop before the power is cut.
const ShutdownTimeout = 20 * time.Second

// sigPowerOff is SIGRTMIN+4 as glibc counts, on which systemd powers off.
const sigPowerOff = syscall.Signal(38)

// Machine is a machine that is on or off. Its methods are safe for concurrent use.
type Machine struct {
	Config

	mu     sync.Mutex
	init   *os.Process   // nil while the machine is off
	exited chan struct{} // closed when init has exited
}

// New returns a machine that is off.
func New(c Config) *Machine { return &Machine{Config: c} }

// diskDir has the machine's changes to its image, which take 1.5 GB on a kOps node.
func (c Config) diskDir() string { return filepath.Join(sandbox.Disk, c.Name) }

// memoryDir has the state of containerd and the kubelet, which would otherwise wait for the disk.
func (c Config) memoryDir() string { return filepath.Join(sandbox.Dir, c.Name) }

// Path returns where a file that the machine wrote is on the caller's side.
func (m *Machine) Path(name string) string { return filepath.Join(m.diskDir(), "upper", name) }

// Delete deletes the disk of a machine that is off.
func (m *Machine) Delete() error {
	return errors.Join(os.RemoveAll(m.diskDir()), os.RemoveAll(m.memoryDir()))
}

// WriteFile writes a file to the disk of a machine that is off.
func (m *Machine) WriteFile(name, content string) error { return writeFile(m.Path(name), content) }

// Start powers the machine on. It does not wait for it to boot.
func (m *Machine) Start() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.start(); err != nil {
		return fmt.Errorf("start machine %s: %w", m.Name, err)
	}
	return nil
}

func (m *Machine) start() error {
	cgroup, err := sandbox.CreateCgroup(m.cgroup())
	if err != nil {
		return err
	}
	defer cgroup.Close()

	cmd := &exec.Cmd{
		Path: "/proc/self/exe", Args: []string{initName}, Stderr: os.Stderr,
		SysProcAttr: &syscall.SysProcAttr{
			Cloneflags: unix.CLONE_NEWNS | unix.CLONE_NEWPID | unix.CLONE_NEWNET | unix.CLONE_NEWUTS | unix.CLONE_NEWIPC,
			Setsid:     true, UseCgroupFD: true, CgroupFD: int(cgroup.Fd()),
		},
	}
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	defer stdin.Close()
	if err := cmd.Start(); err != nil {
		return err
	}
	exited := make(chan struct{})
	m.init, m.exited = cmd.Process, exited
	go func() {
		defer close(exited)
		_ = cmd.Wait() // init always ends by a signal
	}()

	err = IP(
		fmt.Sprintf("link add %s type veth peer name eth0 address %s netns %d", m.link(), m.MAC, cmd.Process.Pid),
		fmt.Sprintf("link set %s up", m.link()),
		fmt.Sprintf("route replace %s dev %s src %s", m.Addr, m.link(), m.Gateway),
	)
	if err == nil && m.Pods.IsValid() {
		err = IP(fmt.Sprintf("route replace %s via %s dev %s onlink", m.Pods, m.Addr, m.link()))
	}
	if err != nil {
		return err
	}
	return json.NewEncoder(stdin).Encode(m.Config) // init waits for this, so that it finds eth0
}

// Stop shuts the machine down as its power button does, and keeps its disk. Afterwards packets to it are dropped.
func (m *Machine) Stop() error { return m.stop(true) }

// CutPower is [Machine.Stop] without a shutdown.
func (m *Machine) CutPower() error { return m.stop(false) }

func (m *Machine) stop(shutDown bool) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.init == nil {
		return nil
	}
	if shutDown && m.init.Signal(sigPowerOff) == nil {
		select {
		case <-m.exited:
		case <-time.After(ShutdownTimeout):
		}
	}
	// The link goes first, so that no peer gets a reset from a process that is killed.
	_ = IP("link delete " + m.link()) // it is gone already if the namespace is
	err := sandbox.RemoveCgroup(m.cgroup())
	if err == nil {
		<-m.exited
	}
	m.init = nil
	return err
}

// Run runs a command on the machine and returns its output.
func (m *Machine) Run(ctx context.Context, args ...string) (string, error) {
	m.mu.Lock()
	process := m.init
	m.mu.Unlock()
	if process == nil {
		return "", errors.New("machine " + m.Name + " is off")
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	enter := []string{"--target", strconv.Itoa(process.Pid), "--mount", "--pid", "--net", "--uts", "--ipc", "--cgroup", "--root", "--wd", "env", "-i", searchPath}
	out, err := exec.CommandContext(ctx, "nsenter", append(enter, args...)...).CombinedOutput()
	return string(out), err
}

func (m *Machine) link() string   { return "to" + strings.ReplaceAll(m.MAC, ":", "") }
func (m *Machine) cgroup() string { return filepath.Join(sandbox.Cgroup(), m.Name) }

// IP runs commands of ip(8) in the caller's network namespace.
func IP(commands ...string) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("ip %s: %w: %s", strings.Join(commands, "; "), err, out)
	}
	return nil
}

func writeFile(path, content string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(content), 0o644)
}
