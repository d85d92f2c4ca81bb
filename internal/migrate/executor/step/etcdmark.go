package step

import (
	"context"
	"fmt"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/executor/etcdguard"
	"github.com/muster-dev/muster/internal/migrate/runstate"
)

func (e *Env) etcdMarkKey() string { return runstate.Key(e.Problem.Cluster, e.Run, "etcd.json") }

// MarkEtcd stores which data etcd has, before a control-plane node is terminated.
func (e *Env) MarkEtcd(ctx context.Context, w Snapshot) error {
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	mark, err := e.Etcd().Mark(ctx, w.Cluster)
	if err != nil {
		return fmt.Errorf("the node was not terminated, because Muster could not record which data etcd has: %w", err)
	}
	return e.WriteJSON(ctx, e.etcdMarkKey(), mark)
}

// EtcdLoss says what etcd has lost since [Env.MarkEtcd], where that data is, and how to go on; "" if nothing is lost. It calls observe
// only if the run has a mark.
func (e *Env) EtcdLoss(ctx context.Context, observe func(context.Context) (Snapshot, error)) (string, error) {
	var mark *etcdguard.Mark
	if err := e.ReadJSON(ctx, e.etcdMarkKey(), &mark); err != nil || mark == nil {
		return "", err
	}
	w, err := observe(ctx)
	if err != nil {
		return "", err
	}
	loss, err := e.Etcd().LossSince(ctx, *mark, w.Cluster)
	if err != nil || loss == nil {
		return "", err
	}
	text := fmt.Sprintf("%s, so nothing more is replaced\n%s\nto get it back, see: muster explain MU717\nto go on without it, run: %s",
		loss.What, loss.Where, audit.DeleteCommand(w.Audit(), store.Where(e.Store, e.etcdMarkKey())))
	if loss == mark.Loss {
		return text, nil
	}
	mark.Loss = loss
	if err := e.WriteJSON(ctx, e.etcdMarkKey(), mark); err != nil {
		text += "\na later run may not notice the loss: " + err.Error()
	}
	return text, nil
}
