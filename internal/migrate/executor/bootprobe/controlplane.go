package bootprobe

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
)

// pullPoll is the longest interval at which the pull of images is observed.
const pullPoll = 2 * time.Second

// PullOnControlPlane fails unless a control-plane node that works can pull some images, which are those of owner. If a node rejects the
// pod, it tries the next. It does nothing if no such node works: a roll then waits for one, or replaces a broken one.
func PullOnControlPlane(ctx context.Context, env *step.Env, w step.Snapshot, images []string, owner string, logf func(string)) error {
	if len(images) == 0 {
		return nil
	}
	nodes, err := env.ListNodes(ctx)
	if err != nil {
		return err
	}
	for _, g := range w.GroupsOf(cluster.RoleControlPlane) {
		for _, i := range g.Living() {
			n := nodes.ForInstance(i)
			if n == nil || health.NodeProblem(n) != "" {
				continue
			}
			logf(fmt.Sprintf("checking on %s that the %s of %s can be pulled", n.Name, humanize.Count(len(images), "image"), owner))
			err = Images{Kube: env.Kube, Node: n, Poll: min(env.Poll, pullPoll)}.Pull(ctx, images, logf)
			if _, rejected := errors.AsType[*rejectedError](err); !rejected {
				return err
			}
			logf(err.Error())
		}
	}
	if err != nil {
		return fmt.Errorf("cannot tell whether a control-plane node can pull its images: %w; %s", err, makeRoom)
	}
	return nil
}
