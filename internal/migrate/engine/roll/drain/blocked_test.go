package drain_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/migrate/engine/roll/drain"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

func TestABlockedDrainAdvisesOnlyAboutABudgetThatHoldsIt(t *testing.T) {
	for name, tt := range map[string]struct {
		isTerminating bool
		wantError     string
		wantAdvice    []string
	}{
		"a budget": {
			wantError:  "shop/web-1 (PodDisruptionBudget shop/web allows no disruption)",
			wantAdvice: []string{"let PodDisruptionBudget shop/web allow a disruption", "add a replica", "change the custom resource that owns it"},
		},
		"a long grace period": {isTerminating: true, wantError: "shop/web-1 (terminating; its grace period ends at 2000-01-01T01:00:00Z)"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := putPods(kubetest.New())
				s.PutBudget(budget(0), 0)
				if tt.isTerminating {
					pod := kubetest.RunningPod("shop", "web-1", node, "web", map[string]string{"app": "web"})
					pod.DeletionTimestamp = new(metav1.NewTime(time.Now().Add(time.Hour)))
					s.PutPod(pod)
				}

				err := drain.Node(t.Context(), drain.Config{Client: kubetest.ClientBy(t, "", s), Timeout: time.Minute}, node, func(string) {})
				blocked, isBlocked := errors.AsType[*drain.BlockedError](err)
				if !isBlocked || !strings.Contains(err.Error(), tt.wantError) {
					t.Fatalf("got %v; want a drain that is blocked by %s", err, tt.wantError)
				}

				advice := blocked.Advice()
				if len(tt.wantAdvice) == 0 && advice != "" {
					t.Errorf("got the advice %q; want none", advice)
				}
				for _, part := range tt.wantAdvice {
					if !strings.Contains(advice, part) {
						t.Errorf("the advice %q does not say %q", advice, part)
					}
				}
			})
		})
	}
}
