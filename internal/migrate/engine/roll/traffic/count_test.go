package traffic_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/traffic"
)

// addOldWorker adds a worker that is not being replaced yet.
func (s *site) addOldWorker(name string, health cloud.TargetHealth) {
	w := s.old
	w.ID, w.Node, w.Surged = "i-"+name, name, false

	s.others = append(s.others, w)
	s.targets = append(s.targets, cloud.Target{ID: w.ID, Port: 8080, Health: health})
}

// useLocal gives the Service externalTrafficPolicy: Local, and a second healthy target.
func (s *site) useLocal() {
	s.service.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
	s.addOldWorker("other", cloud.TargetHealthy)
	s.pods = append(s.pods, readyPod("web-other", "other", "10.0.0.3"))
}

func TestANodeThatIsNotTheLastTargetStaysUntilItsSuccessorIsUsed(t *testing.T) {
	wait := func(ctx context.Context, s *site) error {
		s.addOldWorker("other", cloud.TargetHealthy)
		return s.guard().AwaitLeaveServices(ctx, "old", drained())
	}
	fails := func(s *site) { s.targets[1].Health = cloud.TargetUnhealthy }

	checkWaits(t, wait, []waitCase{
		{"the successor is never used", fails, timeout},
		{"it is used after three minutes", func(s *site) { s.healthyAt = time.Now().Add(175 * time.Second) }, 3 * time.Minute},
		{"an old target fails too", func(s *site) { fails(s); s.addOldWorker("failing", cloud.TargetUnhealthy) }, traffic.Registration},

		{"there is no successor", func(s *site) { s.new.Outdated = true }, 0},
		{"the new worker is of another group", func(s *site) { s.new.Group = "batch" }, 0},
		{"the new worker is excluded", func(s *site) { s.new.Excluded = true }, 0},
		{"another old target waits for that successor", func(s *site) { s.addOldWorker("next", cloud.TargetHealthy); s.others[0].Draining = true }, 0},
	})
}

func TestAPodThatIsNotTheLastTargetStaysUntilItsSuccessorIsUsed(t *testing.T) {
	wait := func(ctx context.Context, s *site) error {
		s.useLocal()
		return s.guard().AwaitEviction(ctx, s.pods[0])
	}
	addPod := func(s *site, name, node string) { s.pods = append(s.pods, readyPod(name, node, "")) }

	checkWaits(t, wait, []waitCase{
		{"the successor is never used", func(s *site) { addPod(s, "web-2", "new") }, timeout},

		{"the successor shares a node", func(s *site) { addPod(s, "web-2", "other") }, 0},
		{"the node keeps another pod", func(s *site) { addPod(s, "web-2", "new"); addPod(s, "web-3", "old") }, 0},
		{"the successor starts after the eviction", func(*site) {}, 0},
		{"the successor's node is interrupted", func(s *site) { addPod(s, "web-2", "new"); s.new.Interrupted = true }, 0},
	})
}

func TestANodeKeepsItsTrafficForAsLongAsItsDrainTakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const soak = 3 * timeout
		s, began, ended := newSite(), time.Now(), make(chan struct{})
		s.useLocal()
		time.AfterFunc(soak, func() { close(ended) })

		err := s.guard().AwaitLeaveServices(t.Context(), "old", ended)

		if took := time.Since(began); err != nil || took != soak {
			t.Errorf("the wait ends after %s with %v; want %s", took, err, soak)
		}
	})
}

func TestAPodWhoseEvictionWasRefusedCountsAsATargetAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite()
		s.useLocal()
		g := s.guard()
		if !g.TryEviction(t.Context(), "web-1") {
			t.Fatal("the eviction is not allowed")
		}

		s.pods = append(s.pods, readyPod("web-2", "new", "10.0.0.2"))
		g.Observe(s.observation())

		if g.TryEviction(t.Context(), "web-1") {
			t.Error("the second eviction is allowed, although another target is on its way")
		}
	})
}
