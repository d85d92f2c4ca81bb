package kopsexec

import (
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// unusedProvider is a cloud provider that these tests never call.
type unusedProvider struct{ cloud.Provider }

func TestADrainRetriesRequestsThatTheAPIServerDoesNotAnswer(t *testing.T) {
	api := kubetest.Start(t)
	api.PutNode(kubetest.ReadyNode("i-1", "us-east-1a"))
	api.PutPod(kubetest.RunningPod("shop", "web", "i-1", "web", nil))
	e, err := New(Config{
		Problem: plan.Problem{Cluster: "a.k8s.local"}, Store: &mem.Store{Name: "t"}, Provider: unusedProvider{}, Kube: api.Client(t),
		DrainWithin: time.Minute, Poll: 10 * time.Millisecond,
	})
	if err != nil {
		t.Fatal(err)
	}
	api.Break(true)
	tried := false
	err = (&rollCluster{Executor: e}).Drain(t.Context(), "i-1", func(line string) {
		if strings.HasPrefix(line, "retrying the drain") {
			tried = true
			api.Break(false)
		}
	})
	if err != nil || !tried || len(api.Evicted()) != 1 {
		t.Errorf("got %v, tried again: %v, evicted %v", err, tried, api.Evicted())
	}
}
