package replace

import (
	"context"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/handover"
	"github.com/muster-dev/muster/internal/migrate/executor/check/bootprobe"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
)

// newHandover returns what launches the successor of the only control-plane node first; nil for any other cluster.
func (r *Replacer) newHandover(sup reconcile.Supervisor) roll.Handover {
	if !r.env.OnAWS() || !r.env.Problem.LaunchesSuccessorFirst() {
		return nil
	}
	group := &controlPlaneGroup{Replacer: r, name: r.env.Problem.GroupsWithRole(cluster.RoleControlPlane)[0].Name}
	return handover.New(group, bootprobe.Boot{Kube: r.env.Kube, PauseImage: group.pauseImage}, r.handoverConfig(sup))
}

func (r *Replacer) handoverConfig(sup reconcile.Supervisor) handover.Config {
	return handover.Config{CheckLock: sup.CheckLock, Discarding: sup.Discarding, Log: sup.Log, Interval: r.env.Poll, BootTimeout: r.env.JoinWithin}
}

// handoverChanges lists, for a dry run, what a handover changes for its duration.
func (r *Replacer) handoverChanges(_ context.Context, w step.Snapshot, _ plan.Planned) ([]reconcile.Change, error) {
	var while string
	switch {
	case !r.env.OnAWS() || w.Spec.API.LoadBalancer == nil:
		return nil, nil
	case r.env.Problem.LaunchesSuccessorFirst():
		while = "the successor boots"
	case r.env.Problem.LaunchesSuccessorsEarly() && earlyLaunchObstacle(w) == "":
		while = "the successors boot"
	default:
		return nil, nil
	}

	name := kops.AWSName("tcp", r.env.Problem.Cluster)
	return []reconcile.Change{step.NewChange(reconcile.Update, "target group", name, "check health over HTTPS while "+while+", and then over TCP again")}, nil
}

// controlPlaneGroup is the [handover.Cloud] of an Auto Scaling group.
type controlPlaneGroup struct {
	*Replacer
	name string
	// last and id are from the latest observation, which precedes every change.
	last step.Snapshot
	id   string
}

func (g *controlPlaneGroup) Observe(ctx context.Context) (handover.Group, error) {
	w, err := g.observeCloudPatiently(ctx)
	if err != nil {
		return handover.Group{}, err
	}
	return g.findIn(w)
}

func (r *Replacer) observeCloudPatiently(ctx context.Context) (w step.Snapshot, _ error) {
	err := retry.Call(ctx, func() (err error) {
		w, err = r.env.ObserveCloud(ctx)
		return err
	})
	return w, err
}

// findIn makes an observation the group's latest.
func (g *controlPlaneGroup) findIn(w step.Snapshot) (handover.Group, error) {
	seen, ok := w.Group(g.name)
	if !ok {
		return handover.Group{}, fmt.Errorf("instance group %s was not observed", g.name)
	}
	g.last, g.id = w, seen.ID
	return handover.Group{Name: g.name, Enlarged: seen.Enlarged, Instances: lists.Map(seen.Instances, func(i cloud.Instance) handover.Instance {
		return handover.Instance{
			ID: i.ID, Addr: i.Addr, Launched: i.Launched, Outdated: step.IsOutdated(i), Serving: g.mayServe(w, i),
			Running: slices.ContainsFunc(seen.Living(), func(living cloud.Instance) bool { return living.ID == i.ID }),
		}
	})}, nil
}

func (g *controlPlaneGroup) EtcdVolumes(ctx context.Context, id string) (attached []string, _ error) {
	volumes, err := g.last.EtcdVolumes(ctx)
	for _, v := range volumes {
		if v.Instance == id {
			attached = append(attached, v.ID)
		}
	}
	return attached, err
}

func (g *controlPlaneGroup) Enlarge(ctx context.Context) error {
	return g.env.Machines.Enlarge(ctx, g.id)
}

func (g *controlPlaneGroup) Shrink(ctx context.Context) error {
	return g.env.Machines.Shrink(ctx, g.id)
}

func (g *controlPlaneGroup) Retire(ctx context.Context, id string) error {
	return g.env.Machines.Retire(ctx, g.id, id)
}

func (g *controlPlaneGroup) LaunchFailure(ctx context.Context) (string, error) {
	return g.env.Machines.LaunchFailure(ctx, g.id)
}

func (g *controlPlaneGroup) TightenHealthCheck(ctx context.Context) error {
	return g.env.Machines.TightenHealthCheck(ctx, g.id)
}

func (g *controlPlaneGroup) RestoreHealthCheck(ctx context.Context) error {
	return g.env.Machines.RestoreHealthCheck(ctx, g.id)
}

func (g *controlPlaneGroup) Withhold(ctx context.Context, id string) (deregistered bool, _ error) {
	return g.env.Machines.Withhold(ctx, id)
}

func (g *controlPlaneGroup) Register(ctx context.Context, id string) error {
	return g.env.Machines.Register(ctx, id)
}

func (g *controlPlaneGroup) pauseImage(ctx context.Context, name string) (string, error) {
	node, err := g.env.Kube.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return "", err
	}
	return g.last.PauseImage(g.name, node), nil
}

// hasReleasedVolumes reports whether the cloud shows the etcd volumes, and none is attached to an instance.
func hasReleasedVolumes(ctx context.Context, w step.Snapshot, id string) bool {
	volumes, err := w.EtcdVolumes(ctx)
	isAttached := func(v cloud.EtcdVolume) bool { return v.Instance == id }

	return err == nil && len(volumes) > 0 && !slices.ContainsFunc(volumes, isAttached)
}

// mayServe reports whether the API server of a control-plane instance accepts connections, or the cloud does not show that. Without
// a load balancer the sign is a floating IP, which a node takes only when its API server is ready.
func (r *Replacer) mayServe(w step.Snapshot, i cloud.Instance) bool {
	if _, balanced := w.Cloud.APIBalancer(); !balanced && r.env.Problem.ManagesFloatingIPs() {
		return len(i.FloatingIPs) > 0
	}
	serves, _ := problem.ServesAPI(w.Spec, w.Cloud, i)
	return serves != cloud.No
}
