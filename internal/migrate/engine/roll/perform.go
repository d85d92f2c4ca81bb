package roll

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/timing"
)

// This file performs one action, in the goroutine that the roll has started for it.

func (r *Roll) performAction(ctx context.Context, a action) error {
	i, log := a.instance, r.Supervisor.Log
	switch a.verb {
	case detach:
		return r.Cloud.Detach(ctx, i)
	case deregister, withholdTraffic:
		return r.Cloud.Deregister(ctx, i, log)
	case admitTraffic:
		return r.Cloud.Register(ctx, i)
	case launchSuccessor:
		return r.Handover.Launch(ctx, i.ID, i.Node.Name)
	case launchEarly:
		return r.launchEarly(ctx, a)
	case evictAddons:
		return r.drain(ctx, i)
	case drain:
		if err := r.prepareDrain(ctx, i); err != nil {
			return err
		}
		if a.handsOver {
			return r.Cluster.DrainExceptAddons(ctx, i.Node.Name, log)
		}
		if a.deregisters {
			return r.drainDuringDeregistration(ctx, i)
		}
		return r.drain(ctx, i)
	case taint:
		if err := r.setTaints(ctx, a.nodes, true); err != nil && ctx.Err() == nil {
			log("could not taint the outdated nodes, so pods may be evicted more than once: " + err.Error())
		}
		return nil
	case terminate:
		if err := r.Supervisor.CheckLock(ctx); err != nil {
			return err
		}
		if a.handsOver && r.launchesEarly {
			return r.EarlyHandover.Complete(ctx, i.ID)
		}
		if a.handsOver {
			return r.Handover.Complete(ctx, i.ID)
		}
		return r.Cloud.Terminate(ctx, i, log)
	}
	return fmt.Errorf("unknown action %q", a.verb)
}

// errOutdatedDecision is the result of a drain that has not begun, because the cluster may have changed since the roll chose it.
var errOutdatedDecision = errors.New("the drain has to be decided again")

// prepareDrain calls [Config.BeforeDrain].
func (r *Roll) prepareDrain(ctx context.Context, i Instance) error {
	if r.BeforeDrain == nil {
		return nil
	}

	began := time.Now()
	if err := r.BeforeDrain(ctx, i.Node.Name); err != nil {
		return err
	}
	if time.Since(began) > max(r.Interval, time.Second) {
		return errOutdatedDecision
	}

	return nil
}

func (r *Roll) drain(ctx context.Context, i Instance) error {
	if err := r.Cluster.Drain(ctx, i.Node.Name, r.Supervisor.Log); err != nil {
		return err
	}
	return timing.Sleep(ctx, r.PostDrainDelay)
}

// drainDuringDeregistration evicts nothing unless the load balancer has accepted the deregistration.
func (r *Roll) drainDuringDeregistration(ctx context.Context, i Instance) error {
	if err := r.Cloud.StopTraffic(ctx, i); err != nil {
		return err
	}
	if err := r.drain(ctx, i); err != nil {
		return err
	}
	return r.Cloud.Deregister(ctx, i, r.Supervisor.Log)
}

func (r *Roll) setTaints(ctx context.Context, nodes []string, tainted bool) error {
	for _, node := range nodes {
		if err := r.Cluster.Taint(ctx, node, tainted); err != nil {
			return err
		}
	}
	return nil
}
