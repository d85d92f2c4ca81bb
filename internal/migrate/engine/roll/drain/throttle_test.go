package drain_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/migrate/engine/roll/drain"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// turnsUntil is a pacer that lets all pods go, and takes that back at some time.
type turnsUntil time.Time

func (turnsUntil) Announce([]corev1.Pod) {}

func (turnsUntil) IsResting() bool { return false }

func (until turnsUntil) AwaitTurn(ctx context.Context, _ *corev1.Pod) error {
	if time.Now().After(time.Time(until)) {
		<-ctx.Done()
	}
	return ctx.Err()
}

func TestManyDrainsShareARateAndEvictNothingThatHasLostItsTurnMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const nodes, podsPerNode = 20, 20
		s := kubetest.New()
		c := drain.Config{
			Client: kubetest.ClientBy(t, "", s), Timeout: time.Minute, Throttle: drain.NewThrottle(),
			Pacer: turnsUntil(time.Now().Add(5 * time.Second)),
		}

		var drains sync.WaitGroup
		for n := range nodes {
			name := fmt.Sprint("i-", n)
			s.PutNode(kubetest.ReadyNode(name, "us-east-1a"))
			for p := range podsPerNode {
				s.PutPod(kubetest.RunningPod("shop", fmt.Sprint("web-", n, "-", p), name, "web", nil))
			}
			drains.Go(func() { _ = drain.Node(t.Context(), c, name, func(string) {}) }) // most are blocked
		}
		drains.Wait()

		if evicted := len(s.Evicted()); evicted < 100 || evicted > 140 {
			t.Errorf("%d of %d pods were evicted in 5 s, want 20 a second after a burst of 40", evicted, nodes*podsPerNode)
		}
	})
}
