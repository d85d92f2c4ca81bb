// Package backupcheck requires a backup of etcd before the control plane is replaced, and waits until the new one has backed up each etcd
// cluster that the old one did. etcd-manager can stop taking backups while etcd serves and the cluster validates
// (https://github.com/kubernetes/kops/pull/19170).
//
// The leader of etcd-manager is the member with the lowest name. It asks for a backup as soon as it leads for the first time, and then once
// in each interval. Any healthy member may take it, also an old one, and the backup does not say which has
// (kubernetes-sigs/etcd-manager v3.0.20260707:pkg/controller/controller.go, maybeBackup and doClusterBackup). So a backup counts if it was
// taken after the last old node was gone. It is there at once if the leader was replaced last, and otherwise within the interval.
package backupcheck

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

const (
	// actionID is also the name under which a process remembers that the check has passed.
	actionID = runstate.BackupID
	// findingID is the finding that the operator accepts in order to go on without a backup.
	findingID = "MU712"
	// timeout bounds the whole wait.
	timeout = longestWait + grace + step.ObserveTimeout
)

// A Checker checks the backups of one cluster.
type Checker struct {
	Env *step.Env
	// Accepts reports whether the operator has accepted a finding. Default: none is accepted.
	Accepts func(findingID, subject string) bool
}

// Actions returns the wait that ends the replacement of the control plane. A rollback has none, nor has a cluster without backups.
func (c Checker) Actions(ctx context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	wait := []reconcile.Action{{
		ID: actionID, What: "wait for a backup of etcd from the new control plane", Timeout: timeout,
		Do: func(ctx context.Context, logf func(string)) error { return c.await(ctx, w, logf) },
	}}

	switch {
	case w.IncludeDone:
		return wait, nil
	case s.Reverts, c.Env.IsDoneInThisProcess(actionID):
		return nil, nil
	}

	replaced, err := c.readReplacement(ctx, w)
	if err != nil {
		return nil, err
	}
	for _, g := range w.GroupsOf(cluster.RoleControlPlane) {
		if len(c.Env.InstancesToReplace(s, g)) > 0 {
			replaced.began = time.Now()
		}
	}

	if !slices.ContainsFunc(w.LatestBackups(ctx, c.Env.Store), replaced.isExpected) {
		return nil, nil
	}
	return wait, nil
}

// RequireBeforeCleanup waits before a step that ends the rollback or the run. The control plane may have been replaced by a release that
// did not wait.
func (c Checker) RequireBeforeCleanup(ctx context.Context, s plan.Planned, logf func(string)) error {
	followsReplacement := c.Env.ComesAfter(s, func(id plan.StepID) bool { return id.ReplacesAll(cluster.RoleControlPlane) })
	isCleanup := s.ID.DeletesForGood() || s.Last
	if !followsReplacement || !isCleanup || c.Env.IsDoneInThisProcess(actionID) {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	w, err := c.Env.ObserveOrReuse(ctx)
	if err != nil {
		return err
	}
	return c.await(ctx, w, logf)
}

// readReplacement returns when the control plane was replaced.
func (c Checker) readReplacement(ctx context.Context, w step.Snapshot) (replacement, error) {
	mark, err := c.Env.ReadEtcdMark(ctx)
	if err != nil {
		return replacement{}, err
	}

	var lastTermination time.Time
	if mark != nil {
		lastTermination = mark.At
	}

	var launches []time.Time
	for _, g := range w.GroupsOf(cluster.RoleControlPlane) {
		for _, i := range g.Living() {
			launches = append(launches, i.Launched)
		}
	}
	return newReplacement(launches, lastTermination, time.Now()), nil
}

// await waits until no etcd cluster lacks its new backup, or until one is overdue.
func (c Checker) await(ctx context.Context, w step.Snapshot, logf func(string)) error {
	replaced, err := c.readReplacement(ctx, w)
	if err != nil {
		return err
	}

	began := time.Now()
	var verdicts []verdict
	err = c.Env.Await(ctx, "wait for a backup of etcd", logf, func(ctx context.Context) (pending string, _ error) {
		verdicts = nil
		for _, b := range w.LatestBackups(ctx, c.Env.Store) {
			verdicts = append(verdicts, replaced.judge(b, began, time.Now()))
		}

		if _, isOverdue := firstIn(verdicts, overdue); isOverdue || c.isAccepted() {
			return "", nil
		}
		v, _ := firstIn(verdicts, awaited)
		return v.text, nil
	})
	if err != nil {
		return err
	}

	if v, isOverdue := firstIn(verdicts, overdue); isOverdue && !c.isAccepted() {
		return c.explain(v)
	}

	for _, v := range verdicts {
		switch {
		case v.state != settled:
			logf(fmt.Sprintf("warning: %s; you have accepted %s", v.text, findingID))
		case v.text != "":
			logf(v.text)
		}
	}
	return c.Env.MarkDoneOnSuccess(plan.Planned{ID: actionID}, nil)
}

func (c Checker) isAccepted() bool {
	return c.Accepts != nil && c.Accepts(findingID, c.Env.Problem.Cluster)
}

// explain returns the error for a backup that is overdue, with the ways on.
func (c Checker) explain(v verdict) error {
	logs := c.Env.Shell.Kubectl("-n kube-system logs -l k8s-app=etcd-manager-%s --prefix --tail=200", v.etcd)
	return fmt.Errorf("%s\nto find out why, run: %s\n%s", v.text, logs, waysOn())
}

func firstIn(verdicts []verdict, s state) (verdict, bool) {
	return lists.Find(verdicts, func(v verdict) bool { return v.state == s })
}
