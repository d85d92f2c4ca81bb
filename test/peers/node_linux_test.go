package peers

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/procfs"

	"github.com/muster-dev/muster/internal/testing/sandbox"
	"github.com/muster-dev/muster/internal/testing/systemdtest"
)

type role string

const (
	controlPlane role = "control-plane"
	worker       role = "node"
)

// A kind is a binary in protokube's place.
type kind struct {
	path    string
	release string // of kOps, whose unit starts it
}

var (
	protokube135  = kind{"e2e/kops-1.35/protokube", "1.35"}
	protokube136  = kind{"e2e/kops-1.36/protokube", "1.36"}
	musterPeer    = kind{"muster-peer", "1.35"}
	musterPeer136 = kind{"muster-peer", "1.36"}
)

type node struct {
	*cluster
	role          role
	id, addr, dir string
	env           []string // as in /etc/sysconfig/protokube
	peer          *process
	machine       *systemdtest.Machine // if systemd runs the peer instead of the test
	processes     []*process
}

// launch creates an instance, on which nothing runs yet.
func (c *cluster) launch(r role) *node {
	c.Helper()
	n := c.newNode(r)
	check(c.T, shell("unshare --net=%s/net true", n.dir))
	n.connect()
	return n
}

// newNode creates the files of an instance, and registers it with EC2 and Kubernetes.
func (c *cluster) newNode(r role) *node {
	c.Helper()
	c.launched++
	n := &node{cluster: c, role: r, id: fmt.Sprintf("i-%d-%d", c.number, c.launched), addr: fmt.Sprintf("10.%d.0.%d", c.number, c.launched)}
	n.dir = filepath.Join(sandbox.Dir, n.id)
	n.env = slices.Concat(awsEnv, []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "KUBECONFIG=/var/lib/kops/kubeconfig"})
	writeFile(c.T, n.dir+"/net", "")
	for path, content := range n.files() {
		writeFile(c.T, n.dir+path, content)
	}
	c.aws.launch(instance{n.id, n.addr, "running", []tag{{"KubernetesCluster", c.name}, {"k8s.io/role/" + string(r), "1"}}})
	if r == controlPlane {
		check(c.T, c.request(http.MethodPost, "nodes", fmt.Sprintf(`{"metadata": {"name": %q}}`, n.id)))
	}
	c.nodes = append(c.nodes, n)
	c.Cleanup(n.cleanUp)
	return n
}

// files returns what nodeup and the kubelet would write, by path.
func (n *node) files() map[string]string {
	const serviceAccount = "/run/secrets/kubernetes.io/serviceaccount/"
	files := map[string]string{
		"/etc/hosts": "127.0.0.1\tlocalhost\n", "/srv/kubernetes/ca.crt": string(n.ca.PEM()), "/var/lib/kops/.keep": "",
		serviceAccount + "ca.crt": string(n.ca.PEM()), serviceAccount + "token": token,
	}
	if n.role == controlPlane {
		files["/var/lib/kops/kubeconfig"] = n.ca.Kubeconfig(n, apiServerURL)
	}
	return files
}

// connect links the node's network namespace, the file net, to the router. Nodes do not share a bridge, because the
// kernel limits ARP entries over all namespaces, to 1,024 by default: fewer than 33 nodes need among themselves.
func (n *node) connect() {
	check(n.T, shell(`cd %[1]s
		ip link add %[2]s up type veth peer name eth0 netns $PWD/net; ip route add %[3]s dev %[2]s
		nsenter --net=net ip -batch - <<-END
			link set lo up
			link set eth0 up
			address add %[3]s/16 dev eth0 noprefixroute
			route add default via %[4]s dev eth0 onlink
		END`, n.dir, n.id, n.addr, router))
}

// terminate removes the instance without closing its connections.
func (n *node) terminate() {
	check(n.T, shell("ip link delete %s", n.id))
	for _, p := range n.processes {
		p.kill()
	}
	n.aws.terminate(n.id)
	n.nodes = slices.DeleteFunc(n.nodes, func(other *node) bool { return other == n })
}

// cleanUp kills the node's processes. It fails the test if one has exited by itself.
func (n *node) cleanUp() {
	for _, p := range n.processes {
		exited := !p.killed && !p.running()
		if exited {
			n.Errorf("%s: %v", p.logFile, p.cmd.ProcessState)
		}
		if p.kill(); exited || n.Failed() && !strings.HasPrefix(n.Name(), "TestBench") {
			n.Log(p.tail())
		}
	}
}

// command returns a command that runs a binary on the node.
func (n *node) command(path, flags string, env ...string) *exec.Cmd {
	const enter = `for d in /var/lib /srv /run /etc; do mount -n --bind "$0$d" $d; done; exec env -i "$@"`
	args := slices.Concat([]string{"--net=" + n.dir + "/net", "sh", "-ec", enter, n.dir}, n.env, env, []string{binary(path)}, strings.Fields(flags))
	cmd := exec.Command("nsenter", args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS, Setpgid: true}
	return cmd
}

func (n *node) run(path, flags string, env ...string) *process {
	n.Helper()
	_, err := os.Stat(binary(path))
	check(n.T, err)
	p := startProcess(n.T, n.command(path, flags, env...), n.dir, filepath.Base(path))
	n.processes = append(n.processes, p)
	return p
}

// unitFlags returns the flags of protokube.service (v1.35.1:nodeup/pkg/model/protokube.go:174), except --channels.
func (n *node) unitFlags(release string) string {
	flags := "--cloud=aws --containerized=false --gossip=true --v=4 " + n.protocol.peerFlags
	if release == "1.35" {
		flags += fmt.Sprintf(" --bootstrap-master-node-labels=true --cluster-id=%s --dns-internal-suffix=internal.%[1]s --master=%t --node-name=%s",
			n.name, n.role == controlPlane, n.id)
	}
	return flags
}

// start starts the node's gossip peer, and kills the one that ran before.
func (n *node) start(k kind, extraFlags ...string) *node {
	n.Helper()
	if n.peer != nil {
		n.peer.kill()
	}
	n.peer = n.run(k.path, n.unitFlags(k.release)+" "+strings.Join(extraFlags, " "))
	return n
}

// awaitListening waits for the peer's gossip ports. On memberlist, kOps's binaries exit if no seed answers at their start.
func (n *node) awaitListening() {
	n.Helper()
	for _, port := range n.protocol.ports {
		n.await(fmt.Sprintf("%s listens on port %d", n.id, port), func() bool {
			if n.peer != nil && !n.peer.running() {
				n.Fatal("the peer has exited")
			}
			return n.listens(port)
		})
	}
}

func (n *node) listens(port int) bool {
	conn, err := net.DialTimeout("tcp", net.JoinHostPort(n.addr, strconv.Itoa(port)), 5*time.Second)
	if err == nil {
		conn.Close()
	}
	return err == nil
}

// countConnections counts the peer's established TCP connections that have one of the ports at either end.
func (n *node) countConnections(ports ...uint64) (count int) {
	const established = 1
	fs, err := procfs.NewFS(fmt.Sprint("/proc/", n.peer.cmd.Process.Pid))
	check(n.T, err)
	v4, err := fs.NetTCP() //nolint:staticcheck // procfs prefers netlink, which shows no other namespace
	check(n.T, err)
	v6, _ := fs.NetTCP6() //nolint:staticcheck // the same; the file is missing without IPv6
	for _, s := range append(v4, v6...) {
		if s.St == established && (slices.Contains(ports, s.LocalPort) || slices.Contains(ports, s.RemPort)) {
			count++
		}
	}
	return count
}
