package bootprobe

import (
	"context"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/roll/health"
)

// pullPoll is the longest interval at which the pull of images is observed.
const pullPoll = 2 * time.Second

// PullOnControlPlane fails unless a control-plane node that works can pull some images, which are those of owner. It does nothing if no such
// node works: a roll then waits for one, or replaces a broken one.
func PullOnControlPlane(ctx context.Context, env *step.Env, w step.Snapshot, images []string, owner string, logf func(string)) error {
	if len(images) == 0 {
		return nil
	}
	nodes, err := env.ListNodes(ctx)
	if err != nil {
		return err
	}
	puller := Images{Kube: env.Kube, Poll: min(env.Poll, pullPoll)}
	for _, g := range w.GroupsOf(cluster.RoleControlPlane) {
		for _, i := range g.Living() {
			if n := nodes.ForInstance(i); n != nil && health.NodeProblem(n) == "" {
				puller.Node = n
			}
		}
	}
	if puller.Node == nil {
		return nil
	}
	logf(fmt.Sprintf("checking on %s that the %s of %s can be pulled", puller.Node.Name, humanize.Count(len(images), "image"), owner))
	return puller.Pull(ctx, images, logf)
}
