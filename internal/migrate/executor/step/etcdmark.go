package step

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/check/etcdguard"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

func (e *Env) etcdMark() Record {
	return e.RunRecord("etcd.json", "Muster cannot tell whether etcd has lost data in the replacements so far")
}

// ReadEtcdMark returns what [Env.MarkEtcd] has stored; nil if there is nothing.
func (e *Env) ReadEtcdMark(ctx context.Context) (mark *etcdguard.Mark, _ error) {
	if err := e.ReadJSON(ctx, e.etcdMark(), &mark); err != nil {
		return nil, err
	}
	if mark != nil && mark.Cluster == "" {
		return nil, e.damaged(e.etcdMark(), "it names no cluster")
	}
	return mark, nil
}

// MarkEtcd stores which data etcd has, before a control-plane node is terminated.
func (e *Env) MarkEtcd(ctx context.Context, w Snapshot) error {
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	mark, err := e.Etcd().Mark(ctx, w.Cluster)
	if err != nil {
		return fmt.Errorf("the node was not terminated, because Muster could not record which data etcd has: %w", err)
	}
	return e.WriteJSON(ctx, e.etcdMark(), mark)
}

// EtcdLoss says what etcd has lost since [Env.MarkEtcd], where that data is, and how to go on; "" if nothing is lost. It calls observe
// only if the run has a mark. It passes the result to [reconcile.RecordState].
func (e *Env) EtcdLoss(ctx context.Context, observe func(context.Context) (Snapshot, error)) (string, error) {
	mark, err := e.ReadEtcdMark(ctx)
	var loss *etcdguard.Loss
	if mark != nil {
		var w Snapshot
		if w, err = observe(ctx); err == nil {
			loss, err = e.Etcd().LossSince(ctx, *mark, w.Cluster)
		}
	}
	if err != nil {
		return "", err
	}
	if err = reconcile.RecordState(ctx, runstate.EtcdDataLost, loss != nil); loss == nil {
		return "", err
	}
	text := fmt.Sprintf("%s, so nothing more is replaced; %s\nafter a restore, or to go on without that data, run: %s", loss.What, loss.Where, e.deleteCommand(e.etcdMark()))
	if loss != mark.Loss {
		mark.Loss = loss
		err = cmp.Or(e.WriteJSON(ctx, e.etcdMark(), mark), err)
	}
	if err != nil {
		text += "\na later run may not notice the loss: " + err.Error()
	}
	return text, nil
}

// CheckEtcdKeptItsData fails if etcd has lost data since the run last replaced a control-plane node. A rollback goes on without
// the API, in order to bring it back; its replacement of the control plane then checks.
func (e *Env) CheckEtcdKeptItsData(ctx context.Context, s plan.Planned) error {
	if e.Kube == nil || s.Reverts && e.IsAPIDown(ctx) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*ObserveTimeout)
	defer cancel()
	var loss string
	err := e.PollUntilDone(ctx, "check that etcd has kept its data", func(ctx context.Context) (_ string, err error) {
		loss, err = e.EtcdLoss(ctx, e.ObserveOrReuse)
		return "", err
	})
	if loss != "" {
		return errors.New(loss)
	}
	return err
}
