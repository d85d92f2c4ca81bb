package lab

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/disk/atomicfile"
	"github.com/muster-dev/muster/internal/node/enrol"
	"github.com/muster-dev/muster/internal/node/identity"
	"github.com/muster-dev/muster/internal/rehearse/lab/netns"
	"github.com/muster-dev/muster/internal/rehearse/lab/proc"
	"github.com/muster-dev/muster/internal/timing"
)

// tokenLifetime is how long a worker's enrolment token is valid.
const tokenLifetime = 10 * time.Minute

// PowerOn boots a node: it starts everything in its template.
func (l *Lab) PowerOn(ctx context.Context, name string) error {
	m, err := l.machine(name)
	if err != nil {
		return err
	}
	return m.boot(ctx, l)
}

// PowerOff kills everything on a node at once, without warning.
func (l *Lab) PowerOff(ctx context.Context, name string) error {
	m, err := l.machine(name)
	if err != nil {
		return err
	}
	return m.powerOff(ctx)
}

// RebootTime is how long a node that reboots is usually off.
const RebootTime = 500 * time.Millisecond

// Reboot kills everything on a node, waits for away, and boots it with the configuration and files that it had.
func (l *Lab) Reboot(ctx context.Context, name string, away time.Duration) error {
	if err := l.PowerOff(ctx, name); err != nil {
		return err
	}
	if timing.Sleep(ctx, away) != nil {
		return ctx.Err()
	}
	return l.PowerOnAsBefore(ctx, name)
}

// PowerOnAsBefore boots a node that was powered off with the files it had: with its original configuration, not the
// one that it would get now.
func (l *Lab) PowerOnAsBefore(ctx context.Context, name string) error {
	m, err := l.machine(name)
	if err != nil {
		return err
	}
	m.restartProbeTally()
	return m.boot(ctx, l)
}

// Command returns the command line that runs a program on a node, as if started there.
func (l *Lab) Command(name string, argv ...string) ([]string, error) {
	m, err := l.machine(name)
	if err != nil {
		return nil, err
	}
	path, err := exec.LookPath(argv[0])
	if err != nil {
		return nil, err
	}
	argv = append([]string{path}, argv[1:]...)
	if space, _ := m.network(); space != nil {
		argv = space.Wrap(argv)
	}
	return argv, nil
}

// writeToken writes a one-time enrolment token for a worker.
func (l *Lab) writeToken(m *machine) error {
	tokens := enrol.TokenStore{Path: l.path("tokens.json")}
	token, err := tokens.Create(tokenLifetime, m.Name, time.Now())
	if err != nil {
		return fmt.Errorf("token for %s: %w", m.Name, err)
	}
	return os.WriteFile(m.path("token"), []byte(token.Text()+"\n"), 0o600)
}

// restart restarts a component with a new configuration. A node that is off gets the new configuration when it boots.
func (l *Lab) restart(ctx context.Context, m *machine, p Component) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.wanted[p] {
		return nil
	}
	if err := m.removeConfigs(p); err != nil {
		return err
	}
	if m.off {
		return nil
	}
	if old := m.running[p]; old != nil {
		if err := old.Stop(ctx, stopGrace); err != nil {
			return err
		}
	}
	return m.start(ctx, l, p)
}

// ServeDiscovery makes a control-plane node serve enrolment and the endpoint stream: by restarting its peer with that
// in its configuration or, if the peer is in protokube's place and does not support it, by muster-agent next to it.
func (l *Lab) ServeDiscovery(ctx context.Context, name string) error {
	m, err := l.machine(name)
	if err != nil {
		return err
	}
	m.setServesWorkerEnrolment(true)
	if err := l.startWorkerEnrolmentService(ctx, m); err != nil {
		m.setServesWorkerEnrolment(false) // so that the step does not look done
		return err
	}
	return nil
}

// startWorkerEnrolmentService makes a control-plane node enrol workers and send them API addresses.
func (l *Lab) startWorkerEnrolmentService(ctx context.Context, m *machine) error {
	if !m.legacy {
		return l.restart(ctx, m, Peer)
	}
	if err := l.addComponent(ctx, m, Agent); err != nil {
		return err
	}
	return m.awaitDaemons(ctx)
}

func (m *machine) setServesWorkerEnrolment(yes bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.discovery = yes
}

// addComponent adds p to what a node runs at boot, and starts it unless it runs or the node is off.
func (l *Lab) addComponent(ctx context.Context, m *machine, p Component) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.wanted[p] = true
	if m.off || m.isRunningLocked(p) {
		return nil
	}
	return m.start(ctx, l, p)
}

// LeaveGossip replaces muster-peer by muster-agent on a control-plane node. In between the node serves no stream,
// unless the agent is there already; its API server keeps serving.
func (l *Lab) LeaveGossip(ctx context.Context, name string) error {
	m, err := l.machine(name)
	if err != nil {
		return err
	}
	if m.Role != identity.ControlPlane {
		return fmt.Errorf("%s is not a control-plane node", name)
	}
	if err := m.stop(ctx, Peer); err != nil {
		return err
	}
	return l.addComponent(ctx, m, Agent)
}

// ExposeDiscovery adds a load balancer listener for the service that enrolls workers and sends them API addresses.
func (l *Lab) ExposeDiscovery(ctx context.Context) error {
	l.mu.Lock()
	l.exposed = true
	l.mu.Unlock()
	return l.writeBalancerSettings(ctx)
}

// StartLoadBalancer starts the load balancer, if the cluster has one.
func (l *Lab) StartLoadBalancer(ctx context.Context) error {
	if !l.Layout().LoadBalancer.IsValid() {
		return nil
	}
	if err := l.writeBalancerSettings(ctx); err != nil {
		return err
	}
	spec := proc.Spec{
		Name:    string(LoadBalancer),
		Path:    l.cfg.Binaries.Muster,
		Args:    []string{ProcessVerb, "loadbalancer", l.path("load-balancer.json")},
		LogFile: l.path("load-balancer.log"),
	}
	if l.balancerSpace != nil {
		spec.Wrap = l.balancerSpace.Wrap
	}
	process, err := l.sup.Start(ctx, spec)
	if err != nil {
		return err
	}
	l.mu.Lock()
	l.balancer = process
	l.mu.Unlock()
	return nil
}

// StopLoadBalancer kills the load balancer.
func (l *Lab) StopLoadBalancer(ctx context.Context) error {
	l.mu.Lock()
	process := l.balancer
	l.balancer = nil
	l.mu.Unlock()
	if process == nil {
		return errors.New("the lab has no load balancer")
	}
	if err := process.Kill(); err != nil {
		return err
	}
	select {
	case <-process.Exited():
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// ChangeAddress gives a control-plane node another address, like a replaced instance: it is powered off and boots
// elsewhere under the same name.
func (l *Lab) ChangeAddress(ctx context.Context, name string) error {
	m, err := l.machine(name)
	if err != nil {
		return err
	}
	if err := m.powerOff(ctx); err != nil {
		return err
	}
	l.mu.Lock()
	addr := l.layout.nextFree
	l.layout.nextFree = addr.Next()
	for i := range l.layout.Nodes {
		if l.layout.Nodes[i].Name == name {
			l.layout.Nodes[i].Addr = addr
		}
	}
	l.mu.Unlock()
	if err := l.readdress(ctx, m, addr); err != nil {
		return err
	}
	if err := l.writeGossipSeeds(); err != nil {
		return err
	}
	if err := l.writeBalancerSettings(ctx); err != nil {
		return err
	}
	return m.boot(ctx, l)
}

// readdress moves a machine that is off to another address.
func (l *Lab) readdress(ctx context.Context, m *machine, addr netip.Addr) error {
	var space *netns.Node
	if l.net != nil {
		err := l.net.RemoveNode(ctx, m.Name)
		if err != nil {
			return err
		}
		if space, err = l.addNamespace(ctx, m.Name, addr, m.path("hosts")); err != nil {
			return err
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.space, m.Addr = space, addr
	return m.removeConfigs(APIServer, KubeAPIServer, Peer, Agent)
}

// SplitMesh splits the gossip mesh in two: the named nodes reach each other and nobody else. The network itself is not
// changed. heal undoes it.
//
// In the native mesh they get another key, so that every datagram from the other side is refused. Legacy meshes have no
// keys; there the peers of the named nodes are restarted on other ports, with each other as seeds.
func (l *Lab) SplitMesh(ctx context.Context, names ...string) (heal func(context.Context) error, err error) {
	var undo []func(context.Context) error
	heal = func(ctx context.Context) error {
		var errs []error
		for _, u := range undo {
			errs = append(errs, u(ctx))
		}
		return errors.Join(errs...)
	}
	var key string
	if l.UsesKopsGossip() {
		err = l.writeSplitSeeds(names)
	} else {
		key = newGossipKeyBase64()
	}
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		m, err := l.machine(name)
		if err != nil {
			return heal, err
		}
		undoSplit, err := l.splitNode(ctx, m, key)
		if err != nil {
			return heal, err
		}
		undo = append(undo, undoSplit)
	}
	return heal, nil
}

// splitNode partitions a node from the gossip mesh: by giving it key, or in kOps's meshes by moving it to other ports.
func (l *Lab) splitNode(ctx context.Context, m *machine, key string) (undoSplit func(context.Context) error, err error) {
	if l.UsesKopsGossip() {
		setSplit := func(ctx context.Context, split bool) error {
			m.mu.Lock()
			m.split = split
			m.mu.Unlock()
			return l.restart(ctx, m, Peer)
		}
		return func(ctx context.Context) error { return setSplit(ctx, false) }, setSplit(ctx, true)
	}
	path := m.path("overlay.keys")
	old, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	undoSplit = func(context.Context) error { return atomicfile.Write(path, old, 0o600) }
	return undoSplit, atomicfile.Write(path, []byte(key), 0o600)
}

// writeSplitSeeds writes the gossip seeds of a partition: the addresses of the control-plane nodes among names.
func (l *Lab) writeSplitSeeds(names []string) error {
	var seeds []byte
	for _, n := range l.Layout().ControlPlane() {
		if slices.Contains(names, n.Name) {
			seeds = fmt.Appendln(seeds, n.Addr)
		}
	}
	return atomicfile.Write(l.path("seeds.split"), seeds, 0o644)
}

// HostsFile returns the path of a node's hosts file.
func (l *Lab) HostsFile(name string) (string, error) {
	m, err := l.machine(name)
	if err != nil {
		return "", err
	}
	return m.path("hosts"), nil
}
