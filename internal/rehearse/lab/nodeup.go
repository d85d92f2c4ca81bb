package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/hosts"
	"github.com/muster-dev/muster/internal/node/status"
	"github.com/muster-dev/muster/internal/timing"
)

// nodeupInterval is how often a worker that has not joined tries again. kOps's nodeup waits 30 s
// (v1.36.2:cmd/nodeup/main.go:32), so a rehearsal does not show how long a node takes to join.
const nodeupInterval = 200 * time.Millisecond

// runNodeups performs the work of kOps's nodeup on every booting worker, repeatedly until ctx ends.
func (l *Lab) runNodeups(ctx context.Context) error {
	for range timing.Ticks(ctx, nodeupInterval) {
		var tries sync.WaitGroup
		for m := range l.machinesOf(l.Layout().Workers()) {
			if bootID, booting := m.isBooting(); booting {
				tries.Go(func() { m.setBootResult(bootID, l.nodeup(ctx, m, bootID)) })
			}
		}
		tries.Wait()
	}

	return nil
}

// nodeup tries once to bring a worker from power-on to a running kubelet, as kOps's nodeup does. The error says what
// it waits for. bootID is the boot that the attempt belongs to: after that it has no effect.
func (l *Lab) nodeup(ctx context.Context, m *machine, bootID int) error {
	m.mu.Lock()
	launchedWith, bootFailure := m.template, m.bootFailure
	m.mu.Unlock()
	switch launchedWith {
	case TemplateGossip:
		return l.nodeupGossip(ctx, m, bootID)
	case TemplateUnresolved:
		return fmt.Errorf("nodeup cannot resolve kops-controller.internal.%s to get its configuration", l.cfg.Cluster.Name)
	}
	return l.nodeupAddresses(ctx, m, bootID, l.userData(bootFailure))
}

// nodeupGossip tries to boot a gossip worker: it checks IAM, starts protokube's fake, then kubelet once names resolve.
func (l *Lab) nodeupGossip(ctx context.Context, m *machine, bootID int) error {
	if !l.canWorkersListInstances() {
		return errors.New("its IAM role is no longer allowed to list instances and read the state store, so it finds no gossip seed")
	}
	if err := m.startDuringBoot(ctx, l, bootID, Peer); err != nil {
		return err
	}
	report, err := status.FetchReport(ctx, config.Status{Socket: m.statusSocketPath(Peer)})
	if err != nil || len(report.Services) == 0 || len(report.Services[0].Serving) == 0 || !m.hostsReady(report) {
		return errors.New("it has not received an API address through gossip yet")
	}
	return m.startDuringBoot(ctx, l, bootID, Kubelet)
}

// nodeupAddresses gets the node's configuration through the load balancer and writes its addresses into the hosts
// block, once: nothing changes them later. The worker-facing service answers in place of kops-controller.
func (l *Lab) nodeupAddresses(ctx context.Context, m *machine, bootID int, u userData) error {
	if !u.server.IsValid() {
		return errors.New("it was launched with the addresses of a load balancer that does not exist")
	}
	if err := l.Call(ctx, m.Name, u.server, u.serverName, "/healthz"); err != nil {
		return fmt.Errorf("nodeup cannot get its configuration from %s: %w", u.server, err)
	}
	names := []string{kops.APIInternalPrefix + l.cfg.Cluster.Name, kops.ControllerPrefix + l.cfg.Cluster.Name}
	entry := hosts.Entry{Addr: u.api, Names: names}
	if err := m.duringBoot(bootID, func() error { return m.rewriteHosts(entry) }); err != nil {
		return err
	}
	return m.startDuringBoot(ctx, l, bootID, Kubelet)
}

// errStaleBoot is returned to an attempt of an earlier boot.
var errStaleBoot = errors.New("the node was switched off")

// duringBoot calls do with the machine locked, if the node is still in the given boot.
func (m *machine) duringBoot(bootID int, do func() error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.off || m.bootID != bootID {
		return errStaleBoot
	}
	return do()
}

// startDuringBoot starts a component unless it runs, in the given boot only.
func (m *machine) startDuringBoot(ctx context.Context, l *Lab, bootID int, p Component) error {
	return m.duringBoot(bootID, func() error {
		m.wanted[p] = true
		if m.isRunningLocked(p) {
			return nil
		}
		return m.start(ctx, l, p)
	})
}

// rewriteHosts replaces the block of the node's hosts file in place; without entries it removes the block. The caller
// holds m.mu.
func (m *machine) rewriteHosts(entries ...hosts.Entry) error {
	content, err := os.ReadFile(m.path("hosts"))
	if err != nil {
		return err
	}
	if len(entries) == 0 {
		content, _ = hosts.Strip(content)
	} else if content, _, err = hosts.Render(content, entries); err != nil {
		return err
	}
	return os.WriteFile(m.path("hosts"), content, 0o644)
}

// isBooting reports whether the node is one of kOps's, is on and has no kubelet yet, and returns the ID of its boot.
func (m *machine) isBooting() (bootID int, yes bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.bootID, !m.off && m.waitingFor != ""
}

// setBootResult records the result of an attempt of nodeup.
func (m *machine) setBootResult(bootID int, err error) {
	_ = m.duringBoot(bootID, func() error {
		m.waitingFor = ""
		if err != nil {
			m.waitingFor = err.Error()
		}
		return nil
	}) // results of an earlier boot are dropped
}

// BootStatus returns what a kOps worker waits for between power-on and its kubelet; empty once that runs.
func (l *Lab) BootStatus(name string) (waitingFor string, err error) {
	m, err := l.machine(name)
	if err != nil {
		return "", err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.waitingFor, nil
}

// Replace replaces a worker by a new one from its group's current template, which keeps only the name and the
// address.
func (l *Lab) Replace(ctx context.Context, name string, bootFailure BootFailure) error {
	m, err := l.machine(name)
	if err != nil {
		return err
	}
	if !l.cfg.Kops || !m.isWorker() {
		return fmt.Errorf("replace %s: it is not a simulated kOps worker", name)
	}
	if err := m.powerOff(ctx); err != nil {
		return err
	}
	if err := m.reimage(l); err != nil {
		return fmt.Errorf("replace %s: %w", name, err)
	}
	launchedWith := l.Declared().Templates[m.Group]
	m.mu.Lock()
	m.template, m.bootFailure, m.cannotJoin = launchedWith, bootFailure, false
	m.mu.Unlock()
	return l.PowerOnAsBefore(ctx, name)
}

// reimage resets a node that is off to its image: no state, no configuration, no block in the hosts file.
func (m *machine) reimage(l *Lab) error {
	if err := m.removeConfigs(Peer, Kubelet); err != nil {
		return err
	}
	if err := os.RemoveAll(m.stateDir(l)); err != nil {
		return err
	}
	if err := os.MkdirAll(m.stateDir(l), 0o755); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.rewriteHosts()
}
