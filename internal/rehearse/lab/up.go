package lab

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/rehearse/lab/proc"
	"github.com/muster-dev/muster/internal/timing"
)

// startAll starts everything, control plane first, and returns once every worker has called the API by name.
func (l *Lab) startAll(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, l.startTimeout())
	defer cancel()
	if err := l.writeSecrets(); err != nil {
		return err
	}
	layout := l.Layout()
	if err := l.addNamespaces(ctx, layout); err != nil {
		return err
	}
	if l.cfg.Kubernetes.IsReal() {
		if err := l.startEtcd(ctx); err != nil {
			return err
		}
	}
	l.exposed = l.cfg.Start != cluster.Gossip // no lock needed: nothing runs yet
	if err := l.StartLoadBalancer(ctx); err != nil {
		return err
	}
	var starts errgroup.Group
	for m := range l.machinesOf(layout.ControlPlane()) {
		starts.Go(func() error {
			m.setComponents(l.controlPlaneComponents()...)
			m.discovery = l.cfg.Start != cluster.Gossip
			return m.boot(ctx, l)
		})
	}
	if err := starts.Wait(); err != nil {
		return err
	}
	for m := range l.machinesOf(layout.Workers()) {
		starts.Go(func() error {
			if err := l.setWorkerComponents(m); err != nil {
				return err
			}
			return m.boot(ctx, l)
		})
	}
	if err := starts.Wait(); err != nil {
		return err
	}
	if l.cfg.Bare {
		return nil
	}
	return l.awaitWorkers(ctx)
}

// controlPlaneComponents returns the initial components of a control-plane node.
func (l *Lab) controlPlaneComponents() []Component {
	switch {
	case l.cfg.Start == cluster.None:
		return []Component{l.apiServer(), Agent}
	case l.cfg.Start == cluster.Hybrid && l.UsesKopsGossip():
		return []Component{l.apiServer(), Peer, Agent} // a peer in protokube's place serves no workers
	default:
		return []Component{l.apiServer(), Peer}
	}
}

// awaitWorkers waits until every worker reaches the API by its DNS name, except those created unable to join.
func (l *Lab) awaitWorkers(ctx context.Context) error {
	for m := range l.machinesOf(l.Layout().Workers()) {
		began := time.Now()
		err := poll(ctx, func() (bool, error) {
			if err := m.checkProcessesRun(); err != nil {
				return false, err
			}
			o, err := l.Observe(m.Name)
			return err == nil && (o.Stranded || o.Streak["name"] >= 3), err
		})
		if err != nil {
			return fmt.Errorf("worker %s cannot reach the API after %s: %w%s", m.Name, humanize.Duration(time.Since(began)), err, m.logTails())
		}
	}
	return nil
}

// pollInterval is how often poll asks.
const pollInterval = 50 * time.Millisecond

// errEnded makes poll give up: a process that has ended by itself is not started again.
var errEnded = errors.New("ended")

// checkRuns returns an error that makes poll give up if the process has ended.
func checkRuns(p *proc.Process) error {
	state := p.State()
	if state == nil {
		return nil
	}
	return fmt.Errorf("it %w, %v", errEnded, state)
}

// poll calls ask until it returns true, an error that wraps errEnded, or ctx ends; then the error includes ask's
// last one.
func poll(ctx context.Context, ask func() (bool, error)) error {
	for {
		ok, err := ask()
		if ok {
			return nil
		}
		if errors.Is(err, errEnded) {
			return err
		}
		if timing.Sleep(ctx, pollInterval) != nil {
			return errors.Join(ctx.Err(), err)
		}
	}
}
