//go:build binaries

package protokube

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/muster-dev/muster/internal/gossip/legacy"
	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/hosts"
	"github.com/muster-dev/muster/internal/node/status"
)

// A machine has its own /etc, /var/lib and interfaces, the first of which is a bridge for containers.
type machine struct {
	*network
	addr, root string
	env        []string // what kOps writes to /etc/sysconfig/protokube
}

func (n *network) newMachine() *machine {
	n.machines++
	root, err := os.MkdirTemp("", "node") // short, for a socket
	n.check(err)
	m := &machine{network: n, addr: fmt.Sprint("10.0.1.", 1+n.machines), root: root}
	n.Cleanup(func() {
		n.Logf("%s:\n%s", m.addr, m.read("log"))
		n.check(syscall.Unmount(root+"/net", syscall.MNT_DETACH))
		n.check(os.RemoveAll(root))
	})
	n.sh(`cd %s; mkdir -p bin var/lib; touch net log; unshare --net=net true
		there() { nsenter --net=net ip "$@"; }
		there link add docker0 type bridge; there address add 172.17.0.1/16 dev docker0
		ip link add port%d type veth peer name eth0 netns $PWD/net; ip link set port%[2]d master lan up
		for link in lo docker0 eth0; do there link set $link up; done
		there address add %s/24 dev eth0; there route add default via %s`, root, n.machines, m.addr, gateway)
	m.write("etc/hosts", "127.0.0.1\tlocalhost\n")
	return m
}

// routeByPublicAddress makes it a server of Hetzner as kOps orders them: the default route leads through an interface with one public
// address, and only the cluster's network through the other.
func (m *machine) routeByPublicAddress() {
	m.sh(`there() { nsenter --net=%s/net ip "$@"; }
		there link add public type bridge; there link set public up; there address add 198.51.100.7/32 dev public
		for own in %s; do there route add $own via %s; done
		there route replace default dev public`, m.root, ownNetworks, gateway)
}

func (m *machine) write(name, text string) {
	path := filepath.Join(m.root, name)
	m.check(os.MkdirAll(filepath.Dir(path), 0o755))
	m.check(os.WriteFile(path, []byte(text), 0o644))
}

func (m *machine) read(name string) string {
	data, err := os.ReadFile(filepath.Join(m.root, name))
	m.check(err)
	return string(data)
}

func (m *machine) peer(ctx context.Context, flags string) *exec.Cmd {
	// The binaries are mounted first, because the machine's /var/lib would hide a clone there.
	const boot = `mount --bind "$MUSTER_BIN" "$0/bin"; for d in /var/lib /etc; do mount --bind "$0$d" $d; done; exec env -i "$@"`
	enter := []string{"--net=" + m.root + "/net", "sh", "-ec", boot, m.root}
	cmd := exec.CommandContext(ctx, "nsenter", slices.Concat(enter, m.env, []string{m.root + "/bin/muster-peer"}, strings.Fields(flags))...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	return cmd
}

// start runs muster-peer until it is killed or the test ends.
func (m *machine) start(flags string) (kill func()) {
	log, err := os.OpenFile(m.root+"/log", os.O_APPEND|os.O_WRONLY, 0)
	m.check(err)
	defer log.Close()
	cmd := m.peer(m.Context(), flags)
	cmd.Stderr = log
	m.check(cmd.Start())
	kill = func() { _, _ = cmd.Process.Kill(), cmd.Wait() } // it may have ended
	m.Cleanup(kill)
	return kill
}

// flags returns those of a node that needs no cloud.
func (m *machine) flags(seeds ...string) string {
	return fmt.Sprintf("--cloud=metal --cluster=%s --node-name=node-%s --seeds=%s --status=/var/lib/muster/status ", clusterName, m.addr, strings.Join(seeds, ","))
}

func (m *machine) awaitStatus(what string, condition func(status.Report) bool) {
	m.Helper()
	m.await(what, func() bool {
		r, err := status.FetchReport(m.Context(), config.Status{Socket: m.root + "/var/lib/muster/status"})
		return err == nil && condition(r)
	})
}

func (m *machine) resolve(name string) string {
	return legacy.FormatAddrs(hosts.Lookup([]byte(m.read("etc/hosts")), name))
}

func (m *machine) awaitHosts(name, addrs string) {
	m.Helper()
	m.await(name+" is "+addrs+" on "+m.addr, func() bool { return m.resolve(name) == addrs })
}

// keeps checks a name for longer than muster-peer takes to look at records and file again.
func (m *machine) keeps(name, addrs string) {
	m.Helper()
	for end := time.Now().Add(6 * time.Second); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		if got := m.resolve(name); got != addrs && m.resolve(name) != addrs { // a read beside a write may be torn
			m.Fatalf("%s became %q; want %s", name, got, addrs)
		}
	}
}
