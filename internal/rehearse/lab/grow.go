package lab

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/muster-dev/muster/internal/node/identity"
)

// LaunchedWith returns the template that a worker was created from.
func (l *Lab) LaunchedWith(name string) (Template, error) {
	m, err := l.machine(name)
	if err != nil {
		return "", err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.template, nil
}

// AddWorker creates a new machine in a group, without any state, and boots it by the group's current template. If a
// machine of that name exists, it is booted unless it is up. A machine that does not come up is kept, so that the
// reason can be found; see [Lab.Tail] and [Lab.RemoveWorker].
func (l *Lab) AddWorker(ctx context.Context, group, name string) error {
	m, err := l.machine(name)
	if err != nil {
		if m, err = l.createWorker(ctx, group, name); err != nil {
			return fmt.Errorf("add worker %s: %w", name, err)
		}
	}
	if m.Group != group || !m.isWorker() {
		return fmt.Errorf("add worker %s: instance group %s already has a node of that name", name, m.Group)
	}
	if err := m.boot(ctx, l); err != nil {
		return fmt.Errorf("add worker %s: %w", name, err)
	}
	return nil
}

// createWorker adds a worker's address, files and network namespace to the lab, without booting it.
func (l *Lab) createWorker(ctx context.Context, group, name string) (*machine, error) {
	l.mu.Lock()
	template, known := l.declared.Templates[group]
	node := Node{Name: name, Group: group, Role: identity.Worker, Addr: l.layout.nextFree}
	l.layout.nextFree = node.Addr.Next()
	l.mu.Unlock()
	if !known {
		return nil, fmt.Errorf("the lab has no worker instance group %q", group)
	}
	m := newMachine(node, filepath.Join(l.cfg.Dir, name), l.UsesKopsGossip())
	m.template = template
	if err := os.RemoveAll(m.dir); err != nil { // of a removed machine of that name
		return nil, err
	}
	if err := m.prepare(l); err != nil {
		return nil, err
	}
	if err := l.setWorkerComponents(m); err != nil {
		return nil, err
	}
	if l.net != nil {
		var err error
		if m.space, err = l.addNamespace(ctx, name, node.Addr, m.path("hosts")); err != nil {
			return nil, err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.machines[name] = m
	l.layout.Nodes = append(slices.Clip(l.layout.Nodes), node)
	return m, nil
}

// setWorkerComponents gives a worker that has not booted yet the components of its template. kOps workers get theirs
// from nodeup.
func (l *Lab) setWorkerComponents(m *machine) error {
	if l.cfg.Kops || m.cannotJoin {
		return nil
	}
	components := m.template.components()
	if !l.cfg.Bare {
		components = append(components, Kubelet)
	}
	m.setComponents(components...)
	if slices.Contains(components, Agent) {
		return l.writeToken(m)
	}
	return nil
}

// RemoveWorker shuts a worker down in order and removes it, also from the API. What it measured is kept. A worker
// that does not exist counts as removed.
func (l *Lab) RemoveWorker(ctx context.Context, name string) error {
	m, err := l.machine(name)
	if err != nil {
		return nil
	}
	if !m.isWorker() {
		return fmt.Errorf("remove %s: it is not a worker", name)
	}
	if err := m.shutDown(ctx); err != nil {
		return fmt.Errorf("remove worker %s: %w", name, err)
	}
	if err := m.readSamples(); err != nil {
		return fmt.Errorf("remove worker %s: %w", name, err)
	}
	if err := l.deleteNode(ctx, name); err != nil {
		return fmt.Errorf("remove worker %s: %w", name, err)
	}
	l.mu.Lock()
	delete(l.machines, name)
	l.layout.Nodes = slices.DeleteFunc(slices.Clone(l.layout.Nodes), func(n Node) bool { return n.Name == name })
	l.removed[name] = m
	l.mu.Unlock()
	if l.net == nil {
		return nil
	}
	return l.net.RemoveNode(ctx, name)
}

// shutDown stops everything on a node in order: first what uses the API, so that it does not see what follows.
func (m *machine) shutDown(ctx context.Context) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.off = true
	var errs []error
	for _, p := range []Component{Kubelet, Agent, Peer} {
		if process := m.running[p]; process != nil {
			errs = append(errs, process.Stop(ctx, stopGrace))
		}
	}
	clear(m.running)
	return errors.Join(errs...)
}

// RemovedWorkers returns what the probers of removed workers have measured, by name.
func (l *Lab) RemovedWorkers() map[string]Observation {
	l.mu.Lock()
	gone := maps.Clone(l.removed)
	l.mu.Unlock()
	all := make(map[string]Observation)
	for name, m := range gone {
		all[name] = m.observation()
	}
	return all
}

// Tail returns the ends of the logs of a node's processes.
func (l *Lab) Tail(name string) (string, error) {
	m, err := l.machine(name)
	if err != nil {
		return "", err
	}
	return m.logTails(), nil
}

// JoinGossip starts muster-peer on a control-plane node again: in place of muster-agent, or next to it if the peer
// cannot serve workers. It undoes [Lab.LeaveGossip].
func (l *Lab) JoinGossip(ctx context.Context, name string) error {
	m, err := l.machine(name)
	if err != nil {
		return err
	}
	if m.isWorker() {
		return fmt.Errorf("%s is not a control-plane node", name)
	}
	if !m.legacy {
		if err := m.stop(ctx, Agent); err != nil {
			return err
		}
	}
	if err := l.addComponent(ctx, m, Peer); err != nil {
		return err
	}
	return m.awaitDaemons(ctx)
}

// ServesWorkers reports whether a control-plane node is configured to serve workers.
func (l *Lab) ServesWorkers(name string) (bool, error) {
	m, err := l.machine(name)
	if err != nil {
		return false, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.discovery, nil
}

// LoadBalancerState reports whether the lab's load balancer runs, and whether it has a listener for the worker-facing service.
func (l *Lab) LoadBalancerState() (api, discovery bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	up := l.balancer != nil
	return up, up && l.exposed
}
