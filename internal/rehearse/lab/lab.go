// Package lab runs a cluster on one machine: every node of a spec as real processes with its own address, a load
// balancer, and an API server on each control-plane node. Rehearsals run on it.
//
// The node binaries are the real ones, unchanged and configured by files as on a real node. The API server is a small
// built-in fake, or the real one with the lab's own etcd; see [Kubernetes]. Its client, a fake kubelet, registers a
// Node and keeps it ready. Without network namespaces every node is an address of 127.0.0.0/8; with them (Linux, root)
// each node also has its own network and /etc/hosts.
//
// Nothing outlives a lab: [Run] owns every process, and the kernel ends them even if Run's process is killed.
package lab

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/disk/atomicfile"
	"github.com/muster-dev/muster/internal/node/enrol"
	"github.com/muster-dev/muster/internal/node/identity"
	"github.com/muster-dev/muster/internal/rehearse/lab/netns"
	"github.com/muster-dev/muster/internal/rehearse/lab/proc"
	"github.com/muster-dev/muster/internal/rehearse/lab/stall"
)

// Binaries are the paths of the binaries that a lab runs.
type Binaries struct{ Muster, Peer, Agent string }

// FindBinaries finds the node binaries next to the running muster.
func FindBinaries() (Binaries, error) {
	self, err := os.Executable()
	if err != nil {
		return Binaries{}, fmt.Errorf("find the muster binary: %w", err)
	}
	return BinariesIn(filepath.Dir(self))
}

// BinariesIn returns the binaries in a directory; the error says which is missing.
func BinariesIn(dir string) (Binaries, error) {
	p := Binaries{
		Muster: filepath.Join(dir, "muster"),
		Peer:   filepath.Join(dir, "muster-peer"),
		Agent:  filepath.Join(dir, "muster-agent"),
	}
	for _, path := range []string{p.Muster, p.Peer, p.Agent} {
		if _, err := os.Stat(path); err != nil {
			return Binaries{}, fmt.Errorf("a simulation needs muster, muster-peer and muster-agent in one directory: %w; install all three, or run make build", err)
		}
	}
	return p, nil
}

// Config configures a lab.
type Config struct {
	// Cluster is the spec of the cluster. Required.
	Cluster *cluster.Cluster
	// Start is the DNS mode to start in: gossip, hybrid (the control plane gossips, the workers do not) or None.
	// Required.
	Start cluster.DNSMode
	// Kops makes the workers kOps's own, which boot as nodeup does. Otherwise they run Muster's binaries.
	Kops bool
	// LaunchedWith lists the templates of each group's first workers, assigned round-robin. Start decides for groups
	// without an entry.
	LaunchedWith map[string][]Template
	// Mesh is the gossip mesh. Empty means that of MeshOf.
	Mesh Mesh
	// Dir is for configuration, state and logs. It must be empty or missing.
	Dir string
	// Binaries are the binaries to run. Required.
	Binaries Binaries
	// Netns gives every node a network namespace. It needs root on Linux.
	Netns bool
	// FloatingIPs gives workers a list of floating IPs, which control-plane nodes own from [Lab.StartFloatingIPs] on.
	// It needs Netns.
	FloatingIPs bool
	// Kubernetes are the binaries of a real control plane, which needs Netns: Kubernetes refuses API servers that
	// advertise a loopback address. The zero value means the built-in API server.
	Kubernetes Kubernetes
	// Bare omits the fake kubelets: nothing calls the API and nothing is probed or monitored. For benchmarks of the
	// node daemons alone.
	Bare bool
	// Log gets the starts and ends of processes; nil discards.
	Log *slog.Logger
}

// Lab is a running lab. Its methods are safe for concurrent use.
type Lab struct {
	cfg           Config
	sup           *proc.Supervisor
	net           *netns.Network // nil without namespaces
	stalls        stall.Monitor
	ca            *enrol.CA
	loopbackClaim net.Listener // reserves the lab's addresses against other labs

	meshKey       string      // of the native mesh; set before anything runs
	balancerSpace *netns.Node // set before anything runs; nil without namespaces

	mu       sync.Mutex // guards the fields below; never held while waiting
	layout   Layout
	machines map[string]*machine
	balancer *proc.Process // nil while it does not run
	exposed  bool          // the balancer has a discovery listener
	revision int           // of the balancer's settings
	declared Declared
	removed  map[string]*machine // workers that were removed
}

// startTimeout bounds the start of a lab on a busy machine. Each real API server needs seconds of CPU time.
func (l *Lab) startTimeout() time.Duration {
	if l.cfg.Kubernetes.IsReal() {
		return 4 * time.Minute
	}
	return time.Minute
}

// Run starts a lab, calls use once every node works, and stops the lab when use returns or ctx ends. If the lab
// cannot start or stop because this machine stalled, the error is a [*stall.Error].
func Run(ctx context.Context, cfg Config, use func(context.Context, *Lab) error) error {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	l, err := newLab(cfg)
	if err != nil {
		return err
	}
	if l.loopbackClaim != nil {
		defer l.loopbackClaim.Close()
	}
	if !cfg.Bare {
		defer l.monitorStalls(context.WithoutCancel(ctx))()
	}
	// The supervisor and the network end after everything that runs on them.
	base, endBase := context.WithCancel(context.WithoutCancel(ctx))
	defer endBase()
	var infrastructure errgroup.Group
	infrastructure.Go(func() error { return l.sup.Run(base) })
	if l.net != nil {
		infrastructure.Go(func() error { return l.net.Run(base) })
	}
	g, ctx := errgroup.WithContext(ctx)
	done, finish := context.WithCancel(ctx)
	g.Go(func() error { return l.collectSamples(done) })
	if cfg.Kops {
		g.Go(func() error { return l.runNodeups(done) })
	}
	g.Go(func() error {
		defer finish()
		began := time.Now()
		if err := l.startAll(ctx); err != nil {
			return fmt.Errorf("start the lab: %w", l.Stalls().Annotate(err, began, time.Now()))
		}
		return use(ctx, l)
	})
	err = g.Wait()
	stopping := time.Now()
	endBase()
	stopErr := infrastructure.Wait()
	return errors.Join(err, l.Stalls().Annotate(stopErr, stopping, time.Now()))
}

func newLab(cfg Config) (*Lab, error) {
	if cfg.Mesh == "" {
		cfg.Mesh = MeshOf(cfg.Cluster)
	}
	l := &Lab{
		cfg: cfg, sup: proc.New(cfg.Log),
		machines: make(map[string]*machine), removed: make(map[string]*machine),
	}
	if cfg.Kubernetes.IsReal() && !cfg.Netns {
		return nil, &UsageError{errors.New("real API servers need network namespaces, because Kubernetes refuses to advertise a loopback address; add --netns (Linux, root)")}
	}
	network := netip.MustParsePrefix("10.213.0.0/16")
	err := os.MkdirAll(cfg.Dir, 0o755)
	if err != nil {
		return nil, err
	}
	if cfg.Netns {
		if err := netns.Check(); err != nil {
			return nil, &UsageError{fmt.Errorf("--netns: %w", err)}
		}
		l.net, err = netns.New(netns.Config{Supervisor: l.sup, Self: cfg.Binaries.Muster, LogDir: cfg.Dir, IPv4: network, Log: cfg.Log})
	} else {
		network, l.loopbackClaim, err = claimLoopback()
	}
	if err != nil {
		return nil, err
	}
	if l.layout, err = NewLayout(cfg.Cluster, network); err != nil {
		return nil, err
	}
	if cfg.FloatingIPs {
		l.layout.assignFloatingIPs()
	}
	l.declared = l.layout.initialDeclared(cfg.Start)
	l.declared.Lookup = l.declared.Lookup || len(cfg.LaunchedWith) > 0 // they have joined, whatever their role allows by now
	for i, n := range l.layout.Nodes {
		m := newMachine(n, filepath.Join(cfg.Dir, n.Name), l.UsesKopsGossip())
		m.template = l.declared.Templates[n.Group]
		if launchedWith := cfg.LaunchedWith[n.Group]; len(launchedWith) > 0 {
			m.template = launchedWith[i%len(launchedWith)]
		}
		m.cannotJoin = m.template == TemplateUnresolved || m.template == TemplateGossip && cfg.Start == cluster.None
		l.machines[n.Name] = m
	}
	return l, nil
}

// UsageError is an error in the requested lab's configuration.
type UsageError struct{ Err error }

func (e *UsageError) Error() string { return e.Err.Error() }
func (e *UsageError) Unwrap() error { return e.Err }

// claimLoopback picks a /16 of 127.0.0.0/8 that no other lab uses, and reserves it by listening on a port in it.
func claimLoopback() (netip.Prefix, net.Listener, error) {
	var last error
	for _, second := range rand.Perm(160) {
		b := byte(80 + second)
		ln, err := net.Listen("tcp", netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, b, 255, 254}), 7900).String())
		if err == nil {
			return netip.PrefixFrom(netip.AddrFrom4([4]byte{127, b, 0, 0}), 16), ln, nil
		}
		last = err
	}
	return netip.Prefix{}, nil, &UsageError{fmt.Errorf("no free loopback network for a lab: %w; stop other labs (muster lab down), or use Linux", last)}
}

// Layout returns the nodes with their current addresses.
func (l *Lab) Layout() Layout {
	l.mu.Lock()
	defer l.mu.Unlock()
	layout := l.layout
	layout.Nodes = slices.Clone(layout.Nodes)
	return layout
}

// Dir returns the directory of the lab's files.
func (l *Lab) Dir() string { return l.cfg.Dir }

func (l *Lab) machine(name string) (*machine, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	m, ok := l.machines[name]
	if !ok {
		return nil, fmt.Errorf("%w %q", ErrNoNode, name)
	}
	return m, nil
}

// machinesOf yields the machines of nodes, except those that have just been removed.
func (l *Lab) machinesOf(nodes []Node) iter.Seq[*machine] {
	return func(yield func(*machine) bool) {
		for _, n := range nodes {
			m, err := l.machine(n.Name)
			if err == nil && !yield(m) {
				return
			}
		}
	}
}

// ErrNoNode says that the lab has no node of that name.
var ErrNoNode = errors.New("the lab has no node")

// writeSecrets creates the CA, every control-plane node's identity, the API servers' certificates and the mesh's
// keyring.
func (l *Lab) writeSecrets() error {
	var nodes []enrol.ControlPlaneNode
	for _, n := range l.layout.ControlPlane() {
		nodes = append(nodes, enrol.ControlPlaneNode{Name: n.Name})
	}
	var err error
	if l.ca, err = enrol.InitControlPlane(l.path("pki"), l.cfg.Cluster.Name, nodes, time.Now()); err != nil {
		return err
	}
	if err := os.Mkdir(l.path("etcd"), 0o755); err != nil {
		return err
	}
	if l.cfg.Kubernetes.IsReal() {
		if err := l.writeKubeAPIServerKeys(); err != nil {
			return err
		}
	}
	if err := l.issueClientCert(l.path("pki/operator"), "muster lab", "system:masters"); err != nil {
		return err
	}
	l.meshKey = newGossipKeyBase64()
	for _, m := range l.machines {
		if err := m.prepare(l); err != nil {
			return fmt.Errorf("prepare node %s: %w", m.Name, err)
		}
	}
	return l.writeGossipSeeds()
}

// addNamespaces gives every node its network namespace.
func (l *Lab) addNamespaces(ctx context.Context, layout Layout) error {
	if l.net == nil {
		return nil
	}
	var err error
	for m := range l.machinesOf(layout.Nodes) {
		if m.space, err = l.addNamespace(ctx, m.Name, m.Addr, m.path("hosts")); err != nil {
			return err
		}
	}
	if layout.LoadBalancer.IsValid() {
		if l.balancerSpace, err = l.addNamespace(ctx, "load-balancer", layout.LoadBalancer, l.path("load-balancer.hosts")); err != nil {
			return err
		}
	}
	return nil
}

func (l *Lab) addNamespace(ctx context.Context, nodeName string, addr netip.Addr, hostsFile string) (*netns.Node, error) {
	return l.net.AddNode(ctx, netns.NodeSpec{Name: nodeName, HostsFile: hostsFile, IPv4: addr})
}

// writeGossipSeeds writes the addresses of the mesh's control-plane members, as a cloud's instance list would have
// them, for the nodes that may read it.
func (l *Lab) writeGossipSeeds() error {
	var seeds []byte
	for _, n := range l.Layout().ControlPlane() {
		if l.UsesKopsGossip() {
			// As protokube gets them from the cloud: without ports.
			seeds = fmt.Appendln(seeds, n.Addr)
		} else {
			seeds = fmt.Appendln(seeds, netip.AddrPortFrom(n.Addr, meshPort))
		}
	}
	err := atomicfile.Write(l.path("seeds"), seeds, 0o644)
	if !l.canWorkersListInstances() {
		seeds = nil
	}
	return errors.Join(err, atomicfile.Write(l.path("seeds.workers"), seeds, 0o644))
}

// seedsFile returns the path of the file from which a node reads its gossip seeds.
func (l *Lab) seedsFile(m *machine) string {
	if m.isWorker() {
		return l.path("seeds.workers")
	}
	return l.path("seeds")
}

func (l *Lab) path(nameInLabDir string) string { return filepath.Join(l.cfg.Dir, nameInLabDir) }

func (m *machine) isWorker() bool { return m.Role == identity.Worker }
