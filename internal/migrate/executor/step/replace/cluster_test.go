package replace

import (
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/workload"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// unwatched is a supervisor that ignores waits, and has nothing else.
type unwatched struct{ reconcile.Supervisor }

func (unwatched) Awaiting(roll.Wait) {}

func TestADrainRetriesRequestsThatTheAPIServerDoesNotAnswer(t *testing.T) {
	api := kubetest.Start(t)
	api.PutNode(kubetest.ReadyNode("i-1", "us-east-1a"))
	api.PutPod(kubetest.RunningPod("kube-system", "muster-probe", "i-1", "", nil)) // whose eviction needs no observation
	r := New(step.NewEnv(step.Config{Kube: api.Client(t), Poll: 10 * time.Millisecond}), Options{DrainWithin: time.Minute})
	api.Break(true)
	tried := false
	ctx := retry.WithLog(t.Context(), func(string) { tried = true; api.Break(false) })
	err := (&rollCluster{Replacer: r, sup: unwatched{}, watch: workload.NewWatch(workload.Config{})}).Drain(ctx, "i-1", func(string) {})
	if err != nil || !tried || len(api.Evicted()) != 1 {
		t.Errorf("got %v, tried again: %v, evicted %v", err, tried, api.Evicted())
	}
}
