package kopsexec

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

// nothingToReplaceAction waits for the operator if kOps would replace nodes that the plan did not: a bastion, or nodes that an add-on
// marked after they were replaced.
func (e *Executor) nothingToReplaceAction() reconcile.Action {
	return reconcile.Action{
		ID: "final-nodes", Manual: true,
		What: "replace the nodes that kOps still lists, if there are any, with: " + e.env.ShellWith(e.env.Kops).Kops("rolling-update cluster").Add("--yes").String(),
		Gates: []reconcile.Gate{e.env.VerdictGate("kops rolling-update cluster has no node to replace", 0, func(ctx context.Context, w step.Snapshot) (journal.Verdict, string) {
			switch ids, err := e.needUpdate(ctx, w); {
			case err != nil:
				return journal.Unknown, err.Error()
			case len(ids) > 0:
				return journal.Fail, "it lists " + describeInstances(ids)
			}
			return journal.Pass, "every instance has its group's configuration, and no add-on has marked a Node"
		})},
	}
}

// DescribeKeptNodes says which nodes kOps would replace although a rollback has kept them, and how to have it do so; "" if there
// are none.
func (e *Executor) DescribeKeptNodes(ctx context.Context) string {
	if e.env.OldKops == nil { // the rollback has made no update
		return ""
	}
	if why := e.env.Problem.WhyNoNewNodes(cluster.RoleControlPlane, e.env.OldKops.Version); why != "" {
		return "Do not run kops rolling-update, which lists every node as NeedsUpdate:\n" + why + "."
	}
	var ids []string
	w, err := e.env.ObserveCloud(ctx)
	if err == nil {
		ids, err = e.needUpdate(ctx, w)
	}
	switch command := e.env.ShellWith(e.env.OldKops).Kops("rolling-update cluster"); {
	case err != nil:
		return fmt.Sprintf("Could not tell whether kOps lists nodes as NeedsUpdate: %s\nTo see them: %s", humanize.FirstLine(err), command)
	case len(ids) > 0:
		text := fmt.Sprintf("kOps lists %s as NeedsUpdate, which the rollback had no need to replace.\n", humanize.Count(len(ids), "node"))
		if includesOnlyControlPlaneNode(w, ids) {
			text += "Replacing the only control-plane node takes the API down for some minutes.\n"
		}
		return text + "To replace each anyway: " + command.Add("--yes").String()
	}
	return ""
}

func includesOnlyControlPlaneNode(w step.Snapshot, ids []string) bool {
	return w.DesiredControlPlaneSize() == 1 && slices.ContainsFunc(ids, func(id string) bool {
		g, _, _ := w.Instance(id)
		return g.Role == cluster.RoleControlPlane
	})
}

// needsUpdateAnnotation is how an add-on asks for the replacement of a Node.
const needsUpdateAnnotation = "kops.k8s.io/needs-update"

// needUpdate returns the instances that kops rolling-update cluster would replace (v1.36.2:pkg/cloudinstances/cloud_instance_group.go:83).
// On AWS it goes by the number of the launch template version, not by its contents.
func (e *Executor) needUpdate(ctx context.Context, w step.Snapshot) (ids []string, _ error) {
	nodes, err := e.env.ListNodes(ctx)
	if err != nil {
		return nil, err
	}
	for _, g := range w.Cloud.Groups {
		for _, i := range g.Living() {
			marked := false
			if n := nodes.ForInstance(i); n != nil {
				_, marked = n.Annotations[needsUpdateAnnotation]
			}
			otherVersion := e.env.OnAWS() && i.Version != "" && i.Version != g.Template.Version
			if !g.Karpenter && (marked || otherVersion || i.Generation == cloud.GenerationOld && e.env.IsOutdated(g, i)) {
				ids = append(ids, i.ID)
			}
		}
	}
	return ids, nil
}

func describeInstances(ids []string) string {
	const listed = 3
	if len(ids) > listed {
		return fmt.Sprintf("%s and %s", strings.Join(ids[:listed], ", "), humanize.Count(len(ids)-listed, "other instance"))
	}
	return strings.Join(ids, ", ")
}
