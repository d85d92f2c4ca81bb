package manualexec

import (
	"context"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/terraform"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/shell"
)

// EtcdGuard guards etcd's data, and the version that a run pins in the spec while it can be rolled back.
type EtcdGuard interface {
	// CheckUpdate fails unless an update of the cluster leaves etcd its data.
	CheckUpdate(ctx context.Context) error
	Unpin(ctx context.Context, logf func(string)) error
	IsPinApplied(ctx context.Context) (bool, error)
}

// A finalTask follows the last step of a run, so that the cluster is as kOps would have made it.
type finalTask struct {
	task
	id, what string // of its action
	do       func(context.Context, task, func(string)) error
}

// finalTasks returns the tasks that follow a step. A migration to hybrid has none: it can still be rolled back, and keeps its
// control plane.
func (e *Executor) finalTasks(s plan.Planned) (tasks []finalTask) {
	if !s.Last || !s.Reverts && e.cfg.Problem.To != cluster.None {
		return nil
	}
	if e.cfg.Etcd != nil && slices.Contains(e.cfg.Steps, terraform.ControlPlaneStep(false)) {
		tasks = append(tasks, finalTask{e.unpinTask(s), "final-update", "remove the pinned version of etcd", e.unpin})
	}
	if !s.Reverts {
		tasks = append(tasks, finalTask{e.replaceTask(), "final-nodes", "wait until kOps has no node to replace", e.replaceListedNodes})
	}
	return tasks
}

// finalActions returns the final tasks that this process has not seen done.
func (e *Executor) finalActions(s plan.Planned) (actions []reconcile.Action) {
	for _, t := range e.finalTasks(s) {
		key := journal.StepKey(s) + "/" + t.id
		if e.passed[key] {
			continue
		}
		actions = append(actions, reconcile.Action{ID: t.id, What: t.what, Timeout: e.actionTimeout(), Do: func(ctx context.Context, logf func(string)) error {
			if err := e.PrepareStep(ctx, s, logf); err != nil { // no later step would notice a loss of data in this one
				return err
			}
			err := t.do(ctx, t.task, logf)
			e.passed[key] = err == nil
			return err
		}})
	}
	return actions
}

func (e *Executor) unpinTask(s plan.Planned) task {
	return task{
		name:     "the spec without the pinned version of etcd",
		title:    "apply the spec without the pin",
		why:      "it would keep later kOps releases from upgrading etcd",
		commands: e.stepCommands(terraform.ControlPlaneStep(s.Reverts)),
		missing: func(ctx context.Context) (string, error) {
			if applied, err := e.cfg.Etcd.IsPinApplied(ctx); err != nil || applied {
				return "the applied spec has no pinned version of etcd", err
			}
			return "", nil
		},
	}
}

func (e *Executor) unpin(ctx context.Context, t task, logf func(string)) error {
	if err := e.cfg.Etcd.Unpin(ctx, logf); err != nil {
		return err
	}
	return e.requestUnlessDone(ctx, t, logf)
}

func (e *Executor) replaceTask() task {
	return task{
		name:     "the final rolling update",
		title:    "replace the nodes that kOps still lists",
		why:      "Terraform applies add-ons after the workers are replaced, and some mark every node",
		commands: shell.Script{Commands: []shell.Line{e.rollingUpdate().Add("--yes")}}.Lines(),
		missing:  e.describeListedNodes,
	}
}

func (e *Executor) rollingUpdate() shell.Line {
	w := e.cfg.Workspace()
	w.Name = e.cfg.Problem.Cluster
	return w.Kops("rolling-update cluster")
}

func (e *Executor) replaceListedNodes(ctx context.Context, t task, logf func(string)) error {
	if e.cfg.NeedUpdate == nil {
		logf("without the cluster's API, Muster cannot see which nodes add-ons have marked; check with: " + e.rollingUpdate().String())
		return nil
	}
	return e.requestUnlessDone(ctx, t, logf)
}

// describeListedNodes says what is left of the final rolling update; "" if nothing is.
func (e *Executor) describeListedNodes(ctx context.Context) (string, error) {
	if _, err := e.ObserveCluster(ctx); err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	if ids, err := e.cfg.NeedUpdate(ctx); err != nil || len(ids) > 0 {
		return "the replacement of " + humanize.Count(len(ids), "node"), err
	}
	if whyNot := e.cfg.NodesReady(ctx); whyNot != "" {
		return nodesReady + " (" + whyNot + ")", nil
	}
	return "", nil
}
