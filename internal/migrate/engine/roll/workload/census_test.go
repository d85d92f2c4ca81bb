package workload_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/workload"
)

func TestAComparisonBlamesTheNodeOfAPodThatGivesNoReason(t *testing.T) {
	readiness := map[string]corev1.ConditionStatus{"healthy": corev1.ConditionTrue, "silent": corev1.ConditionUnknown}
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status, exists := readiness[path.Base(r.URL.Path)]
		if !exists {
			http.NotFound(w, r)
			return
		}

		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"apiVersion": "v1", "kind": "Node", "status": {"conditions": [{"type": "Ready", "status": %q}]}}`, status)
	}))
	defer api.Close()

	client, err := typed.New(&rest.Config{Host: api.URL})
	if err != nil {
		t.Fatal(err)
	}

	for node, want := range map[string]string{
		"healthy":    "pod db is not ready",
		"silent":     "pod db is on node silent, which is not Ready",
		"terminated": "pod db was on node terminated, which is gone",
	} {
		census := workload.TakeCensus(podOn(node, corev1.ConditionTrue))

		short := census.Compare(t.Context(), client, podOn(node, corev1.ConditionFalse))

		if len(short) != 1 || !strings.Contains(short[0].Reason, want) {
			t.Errorf("on node %s: got %v, want one workload with %q", node, short, want)
		}
	}
}

func podOn(node string, ready corev1.ConditionStatus) []workload.Pod {
	return []workload.Pod{workload.Summarize(&corev1.Pod{
		Namespace: "shop", Name: "db",
		Spec:   corev1.PodSpec{NodeName: node},
		Status: corev1.PodStatus{Phase: corev1.PodRunning, Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}}},
	})}
}
