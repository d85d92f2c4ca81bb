package bootprobe

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
)

// pullPoll is the longest interval at which the pull of images is observed.
const pullPoll = 2 * time.Second

// A Pull is a test of whether some images can be pulled.
type Pull struct {
	Images []string
	// Owner is what needs the images.
	Owner string
	// IsStrict means that a new node needs them, so that it does not help if the old node has one whose registry does not answer.
	IsStrict bool
}

// OnControlPlane fails unless a control-plane node that works can pull the images. If a node rejects the pod, it tries the next. It does
// nothing if no such node works: a roll then waits for one, or replaces a broken one.
func (p Pull) OnControlPlane(ctx context.Context, env *step.Env, w step.Snapshot, logf func(string)) error {
	if len(p.Images) == 0 {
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
			logf(fmt.Sprintf("checking on %s that the %s of %s can be pulled", n.Name, humanize.Count(len(p.Images), "image"), p.Owner))
			probe := Images{Kube: env.Kube, Node: n, Poll: min(env.Poll, pullPoll), Witnesses: []*corev1.Node{n}}
			if p.IsStrict {
				probe.Witnesses = newNodesWithImage(w, nodes, g.Template.Image)
			}

			err = probe.Pull(ctx, p.Images, logf)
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

// newNodesWithImage returns the up-to-date Nodes that were launched from a machine image.
func newNodesWithImage(w step.Snapshot, nodes step.NodeIndex, machineImage string) (all []*corev1.Node) {
	for _, g := range w.Cloud.Groups {
		for _, i := range g.Living() {
			n := nodes.ForInstance(i)
			if n != nil && i.Generation == cloud.GenerationNew && g.Template.Image == machineImage {
				all = append(all, n)
			}
		}
	}

	return all
}
