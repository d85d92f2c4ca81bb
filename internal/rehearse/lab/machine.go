package lab

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/hosts"
	"github.com/muster-dev/muster/internal/node/identity"
	"github.com/muster-dev/muster/internal/node/status"
	"github.com/muster-dev/muster/internal/rehearse/lab/netns"
	"github.com/muster-dev/muster/internal/rehearse/lab/proc"
)

const meshPort = config.MeshPort

// machine is one node: its files, what should run on it, and what does run.
type machine struct {
	Node  // Addr is guarded by mu
	dir   string
	space *netns.Node // guarded by mu; nil without namespaces

	legacy bool // its peer runs in protokube's place

	mu         sync.Mutex                  // guards the fields below
	wanted     map[Component]bool          // what a boot starts
	running    map[Component]*proc.Process // what was started, and may have ended
	discovery  bool                        // serves the worker-facing API
	off        bool
	split      bool // its legacy peer is separated from most others
	probes     probeTally
	template   Template // what a worker was created from
	cannotJoin bool     // it is one of the first workers, and cannot join

	bootFailure BootFailure // of a kOps worker
	waitingFor  string      // what its boot waits for; "" once its kubelet runs
	bootID      int         // counts its boots
}

// probeTally is what the node's prober has measured.
type probeTally struct {
	probe.Tally
	offset int64 // bytes of the samples file read so far
}

func newMachine(n Node, dir string, legacy bool) *machine {
	return &machine{Node: n, dir: dir, legacy: legacy, wanted: make(map[Component]bool), running: make(map[Component]*proc.Process), off: true}
}

// network returns the node's namespace and address, which change with [Lab.ChangeAddress].
func (m *machine) network() (*netns.Node, netip.Addr) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.space, m.Addr
}

func (m *machine) path(nameInNodeDir string) string { return filepath.Join(m.dir, nameInNodeDir) }

// setComponents sets the components that a boot of the node starts.
func (m *machine) setComponents(components ...Component) {
	m.mu.Lock()
	defer m.mu.Unlock()
	clear(m.wanted)
	for _, p := range components {
		m.wanted[p] = true
	}
}

// stateDir returns the state directory of the node daemons. Both share it, as on a real node: whoever holds its lock
// owns the hosts block.
func (m *machine) stateDir(l *Lab) string {
	if m.Role == identity.ControlPlane {
		return l.path(filepath.Join("pki", "nodes", m.Name))
	}
	return m.path("state")
}

// prepare writes the initial files of a node.
func (m *machine) prepare(l *Lab) error {
	if err := os.MkdirAll(m.stateDir(l), 0o755); err != nil {
		return err
	}
	if err := os.MkdirAll(m.dir, 0o755); err != nil {
		return err
	}
	if l.net == nil {
		// The hosts file begins with foreign lines, which must survive.
		if err := os.WriteFile(m.path("hosts"), []byte("127.0.0.1\tlocalhost\n::1\tlocalhost\n"), 0o644); err != nil {
			return err
		}
	}
	if err := os.WriteFile(m.path("overlay.keys"), []byte(l.meshKey), 0o600); err != nil {
		return err
	}
	if err := l.writeGossipSecrets(m); err != nil {
		return err
	}
	if m.Role == identity.ControlPlane {
		return l.issueAPIServerCert(m)
	}
	// The fake kubelet has a node's certificate, with which it may register itself only.
	return l.issueClientCert(m.path("kubelet"), "system:node:"+m.Name, "system:nodes")
}

func newGossipKeyBase64() string {
	key := make([]byte, 32)
	rand.Read(key) // never fails
	return base64.StdEncoding.EncodeToString(key) + "\n"
}

// boot starts everything in the node's template in the order of a real boot: the API server before the daemon that
// publishes it, and the components that use names once the daemon reports ready, as its systemd unit would have it. A
// kOps worker is only switched on: runNodeups does the rest.
func (m *machine) boot(ctx context.Context, l *Lab) error {
	m.mu.Lock()
	m.off = false
	kops := l.cfg.Kops && m.isWorker()
	if kops {
		clear(m.wanted)
		m.waitingFor = "it has just started to boot"
		m.bootID++
	}
	m.mu.Unlock()
	if kops {
		return nil
	}
	for _, p := range []Component{APIServer, KubeAPIServer, FloatingIPDaemon, Peer, Agent, Kubelet} {
		if err := m.startWanted(ctx, l, p); err != nil {
			return err
		}
		var err error
		switch p {
		case KubeAPIServer:
			err = m.awaitAPI(ctx, l)
		case Agent:
			err = m.awaitDaemons(ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// startWanted starts component p if the node is on and is configured to run it, unless it runs already.
func (m *machine) startWanted(ctx context.Context, l *Lab, p Component) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.off || !m.wanted[p] || m.isRunningLocked(p) {
		return nil
	}
	return m.start(ctx, l, p)
}

// readyTimeout bounds the time until a node daemon knows an endpoint.
const readyTimeout = 20 * time.Second

// awaitDaemons waits until the node daemons of the template serve an endpoint.
func (m *machine) awaitDaemons(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	for _, p := range []Component{Peer, Agent} {
		err := poll(ctx, func() (bool, error) {
			process, wanted, err := m.processOf(p)
			switch {
			case !wanted || process == nil:
				return true, nil
			case err != nil:
				return false, fmt.Errorf("%w: %s", err, strings.TrimSpace(process.Tail(2)))
			}
			report, err := status.FetchReport(ctx, config.Status{Socket: m.statusSocketPath(p)})
			return err == nil && len(report.Services[0].Serving) > 0 && m.hostsReady(report), err
		})
		if err != nil {
			return fmt.Errorf("%s on %s is not ready: %w", p.Display(), m.Name, err)
		}
	}
	return nil
}

// processOf returns the process of a component, nil if none was started, and an error that makes poll give up if it has
// ended. wanted is false if the node is off or its template lacks the component.
func (m *machine) processOf(p Component) (process *proc.Process, wanted bool, err error) {
	m.mu.Lock() // a restart holds it until the new process is there
	defer m.mu.Unlock()
	process = m.running[p]
	if wanted = !m.off && m.wanted[p]; wanted && process != nil {
		err = checkRuns(process)
	}
	return process, wanted, err
}

// checkProcessesRun returns an error that makes poll give up if a component of the template has ended.
func (m *machine) checkProcessesRun() error {
	for _, p := range []Component{Peer, Agent, Kubelet} {
		if _, _, err := m.processOf(p); err != nil {
			return fmt.Errorf("%s: %w", p.Display(), err)
		}
	}
	return nil
}

// hostsReady reports whether the daemon has written its block of /etc/hosts, or another process owns the block.
func (m *machine) hostsReady(r status.Report) bool {
	return r.Hosts == "ok" || strings.HasPrefix(r.Hosts, hosts.Waiting)
}

// start starts the process of one component, such as muster-agent, on the node. The caller holds m.mu.
func (m *machine) start(ctx context.Context, l *Lab, p Component) error {
	spec, err := m.processSpec(l, p)
	if err != nil {
		return fmt.Errorf("configure %s on %s: %w", p.Display(), m.Name, err)
	}
	if m.space != nil {
		spec.Wrap = m.space.Wrap
	}
	process, err := l.sup.Start(ctx, spec)
	if err != nil {
		return err
	}
	m.running[p] = process
	return nil
}

// isRunningLocked reports whether a component runs. The caller holds m.mu.
func (m *machine) isRunningLocked(p Component) bool {
	process := m.running[p]
	return process != nil && process.State() == nil
}

// stopGrace is how long a process may take to stop: the two seconds that the node daemons promise, and some for a busy
// machine.
const stopGrace = 4 * time.Second

// stop stops the process of one component gracefully, and removes it from those that a boot of the node starts.
func (m *machine) stop(ctx context.Context, p Component) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.wanted, p)
	process := m.running[p]
	if process == nil {
		return nil
	}
	delete(m.running, p)
	if err := process.Stop(ctx, stopGrace); err != nil {
		return err
	}
	return m.removeConfigs(p)
}

// powerOff kills everything on the node at once, as a power failure does.
func (m *machine) powerOff(ctx context.Context) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.off = true
	var errs []error
	if kubelet := m.running[Kubelet]; kubelet != nil {
		errs = append(errs, kubelet.Kill()) // first, or its prober would count the end of the others as a failure
	}
	for _, process := range m.running {
		errs = append(errs, process.Kill())
	}
	for _, process := range m.running {
		select {
		case <-process.Exited():
		case <-ctx.Done():
			errs = append(errs, ctx.Err())
		}
	}
	clear(m.running)
	return errors.Join(errs...)
}

// logTails returns the ends of the node's logs, for error messages.
func (m *machine) logTails() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	var b strings.Builder
	for _, p := range slices.Sorted(maps.Keys(m.running)) {
		if end := m.running[p].Tail(3); end != "" {
			fmt.Fprintf(&b, "\n  %s: %s", p.Display(), strings.ReplaceAll(strings.TrimSpace(end), "\n", "\n    "))
		}
	}
	return b.String()
}
