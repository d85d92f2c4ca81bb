package drain_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/migrate/engine/roll/drain"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// silentKubelet is a server on which an evicted pod gets a deletion time, and is never removed.
type silentKubelet struct{ *kubetest.Server }

const gracePeriod = 30 * time.Second

func (s silentKubelet) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.HasSuffix(r.URL.Path, "/eviction") {
		p := s.Pods("web")[0]
		p.DeletionTimestamp = &metav1.Time{Time: time.Now().Add(gracePeriod)}
		defer s.PutPod(p)
	}
	return s.Server.RoundTrip(r)
}

func TestTerminatingPodsAreGivenUpOnlyOnAnUnreachableNode(t *testing.T) {
	for ready, wantDrained := range map[corev1.ConditionStatus]bool{corev1.ConditionUnknown: true, corev1.ConditionFalse: false, corev1.ConditionTrue: false} {
		synctest.Test(t, func(t *testing.T) {
			s := kubetest.New()
			n := kubetest.ReadyNode(node, "us-east-1a")
			n.Status.Conditions[0].Status = ready
			s.PutNode(n)
			s.PutPod(kubetest.RunningPod("shop", "web", node, "web", nil))
			began := time.Now()
			err := drain.Node(t.Context(), drain.Config{Client: kubetest.ClientBy(t, "", silentKubelet{s})}, node, func(string) {})
			if (err == nil) != wantDrained || time.Since(began) < gracePeriod {
				t.Errorf("Ready=%s: after %v: %v", ready, time.Since(began), err)
			}
		})
	}
}
