package replace

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
)

// deregisterTimeout bounds the wait for load balancers to deregister an instance. A target group's deregistration delay can
// be an hour, and kOps waits without a deadline.
const deregisterTimeout = 65 * time.Minute

// autoScaling is the [roll.Cloud] of Auto Scaling groups.
type autoScaling struct {
	machines step.Machines
	cluster  *rollCluster
}

func (a autoScaling) Detach(ctx context.Context, i roll.Instance) error {
	if err := a.machines.Detach(ctx, i.ID); !errors.Is(err, cloud.ErrNotFound) {
		return err
	}
	return nil // Cluster Autoscaler or the termination handler was first
}

// Attach undoes a surge: it reattaches the detached instances, and terminates the surplus ones that confirm allows.
func (a autoScaling) Attach(ctx context.Context, group string, detached, surplus []string, confirm func(context.Context, string) (bool, error)) error {
	g, ok := a.cluster.last.Load().Group(group)
	if !ok {
		return fmt.Errorf("instance group %s was not observed", group)
	}
	ctx, cancel := context.WithTimeout(ctx, deregisterTimeout)
	defer cancel()
	return a.machines.UndoSurge(ctx, g.ID, detached, surplus, confirm)
}

// Deregister takes an instance out of its load balancers, except a single control-plane node: there is no other target.
func (a autoScaling) Deregister(ctx context.Context, i roll.Instance, _ func(string)) error {
	if i.StaysRegistered {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, deregisterTimeout)
	defer cancel()
	return a.machines.Deregister(ctx, i.ID)
}

func (a autoScaling) StopTraffic(ctx context.Context, i roll.Instance) error {
	return a.machines.StopTraffic(ctx, i.ID)
}

// Register puts a deregistered instance back into its load balancers.
func (a autoScaling) Register(ctx context.Context, i roll.Instance) error {
	return a.machines.Register(ctx, i.ID)
}

func (a autoScaling) Terminate(ctx context.Context, i roll.Instance, _ func(string)) error {
	return retry.Call(ctx, func() error { return a.machines.Terminate(ctx, i.ID) })
}

// restoreGroupSizes repairs the groups in which an earlier process may have been interrupted while it attached instances.
func (r *roller) restoreGroupSizes(ctx context.Context) error {
	if !r.env.OnAWS() || r.ControlPlane || len(r.Journal.Unfinished) == 0 {
		return nil
	}
	old := map[string][]string{}
	for _, u := range r.Journal.Unfinished {
		old[u.Group] = append(old[u.Group], u.ID)
	}
	var w step.Snapshot
	observing, cancel := context.WithTimeout(ctx, r.JoinTimeout)
	defer cancel()
	if err := r.env.PollUntilDone(observing, "observe the instance groups", func(ctx context.Context) (_ string, err error) {
		w, err = r.env.Observe(ctx)
		return "", err
	}); err != nil {
		return err
	}
	for _, g := range w.Cloud.Groups {
		if len(old[g.Name]) == 0 || g.ID == "" {
			continue
		}
		if err := r.Supervisor.CheckLock(ctx); err != nil {
			return err
		}
		if err := r.env.Machines.RestoreSize(ctx, g.ID, old[g.Name]); err != nil {
			return err
		}
	}
	return nil
}
