package kopsexec

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/replace"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// A rollback keeps the nodes that the migration has not reached. kops rolling-update would replace them, because their launch template version has
// another number than the restored one, and because add-ons have marked them. So the rollback removes both traces of the migration. If it cannot,
// it says so and goes on: the nodes work either way.

// keepNodes makes a rollback launch workers from the launch template version of those that it keeps beside them.
func (e *Executor) keepNodes(steps step.Table) {
	e.replacer.Extend(replace.Extension{Prepare: func(ctx context.Context, r replace.Run) error {
		if r.Step.Reverts && r.Step.ID.Replaces() == cluster.RoleNode {
			e.revertTemplates(ctx, func(g cloud.Group) bool { return g.Role == cluster.RoleNode && hasOutdated(g) }, r.Log)
		}
		return nil
	}})

	for id, s := range steps {
		if id.ReplacesAll(cluster.RoleNode) {
			steps[id] = s.Then(step.Step{Changes: e.revertChanges(true)})
		}
	}
}

func hasOutdated(g cloud.Group) bool { return slices.ContainsFunc(g.Living(), step.IsOutdated) }

// settleKeptNodes ends a rollback.
func (e *Executor) settleKeptNodes(ctx context.Context, s plan.Planned, logf func(string)) error {
	e.revertTemplates(ctx, func(g cloud.Group) bool { return !hasOutdated(g) }, logf)
	return cmp.Or(unmarker{e.env, e.replacer, e.env.Addons(s), logf}.run(ctx), ctx.Err())
}

// revertTemplates has each group that matches return to its [keptVersion].
func (e *Executor) revertTemplates(ctx context.Context, matches func(cloud.Group) bool, logf func(string)) {
	if !e.env.OnAWS() {
		return
	}
	defer e.env.InvalidateSnapshot()

	w, err := e.env.ObserveCloud(ctx)
	if err != nil {
		logf("the migration's launch template versions stay: " + humanize.Line(err.Error()))
		return
	}

	for _, g := range w.Cloud.Groups {
		version := keptVersion(g)
		if version == "" || !matches(g) {
			continue
		}

		if err := e.env.Infrastructure.RevertTemplate(ctx, g.ID, version, e.env.Began); err != nil {
			logf("could not " + humanize.Line(err.Error()))
		} else {
			logf(fmt.Sprintf("deleted the launch template versions of %s after %s", g.Name, version))
		}
	}
}

// keptVersion returns the latest launch template version of a group's up-to-date instances, if that is before the group's own; otherwise "".
func keptVersion(g cloud.Group) string {
	kept := 0
	for _, i := range slices.Concat(g.Living(), g.Warm()) {
		if number, err := strconv.Atoi(i.Version); err == nil && !step.IsOutdated(i) {
			kept = max(kept, number)
		}
	}

	current, _ := strconv.Atoi(g.Template.Version)
	isEarlier := kept > 0 && kept < current
	if !isEarlier || g.Karpenter {
		return ""
	}
	return strconv.Itoa(kept)
}

// revertChanges lists, for a dry run, the groups in which only some nodes are migrated, or else those in which none is. The launch templates are
// not restored yet, so it is the nodes from before the migration that are outdated.
func (e *Executor) revertChanges(partlyMigrated bool) step.ChangesFunc {
	isCurrent := func(i cloud.Instance) bool { return !step.IsOutdated(i) }
	return func(_ context.Context, w step.Snapshot, s plan.Planned) (all []reconcile.Change, _ error) {
		if !s.Reverts || !e.env.OnAWS() {
			return nil, nil
		}

		for _, g := range w.Cloud.Groups {
			keepsNodes := !g.Karpenter && hasOutdated(g)
			hasMigratedNodes := slices.ContainsFunc(g.Living(), isCurrent)
			if keepsNodes && hasMigratedNodes == partlyMigrated {
				all = append(all, step.NewChange(reconcile.Delete, "launch template version", g.ID, "those of the migration, if nodes are kept"))
			}
		}
		return all, nil
	}
}

// Leftovers returns what a rollback in this process could not restore.
func (e *Executor) Leftovers() []string { return e.env.Leftovers() }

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

	command := e.env.ShellWithPreviousKops().Kops("rolling-update cluster")
	switch {
	case err != nil:
		return fmt.Sprintf("Could not tell whether kOps lists nodes as NeedsUpdate: %s\nTo see them: %s", humanize.FirstLine(err), command)
	case len(ids) > 0:
		text := fmt.Sprintf("kOps lists %s as NeedsUpdate, which the rollback had no need to replace.\n", humanize.Count(len(ids), "node"))
		if includesOnlyControlPlaneNode(w, ids) {
			text += "Replacing the only control-plane node takes the API down for some minutes.\n" + describeLostSeeds(w)
		}
		return text + "To replace each anyway: " + command.Add("--yes").String()
	}

	return ""
}

// describeLostSeeds warns that workers which gossip would be slow to find the successor of the only control-plane node; usually empty.
// The successor looks only for control-plane nodes, and a worker looks for those once an hour (v1.36.2:protokube/pkg/gossip/aws/seeds.go).
func describeLostSeeds(w step.Snapshot) string {
	gossips := func(g cloud.Group) bool { return bootconfig.Path(g.Template.Boot) == cloud.BootGossip }
	workersGossip := slices.ContainsFunc(w.GroupsOf(cluster.RoleNode), gossips)

	release, err := kops.ParseRelease(w.Version)
	ignoresWorkers := err == nil && release.Has(kops.ControlPlaneSeedsOnly)
	if !workersGossip || !ignoresWorkers {
		return ""
	}
	return "Workers then need up to an hour to find the new node, unless you restart protokube on them.\n"
}

func includesOnlyControlPlaneNode(w step.Snapshot, ids []string) bool {
	return w.DesiredControlPlaneSize() == 1 && slices.ContainsFunc(ids, func(id string) bool {
		g, _, _ := w.Instance(id)
		return g.Role == cluster.RoleControlPlane
	})
}
