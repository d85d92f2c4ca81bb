package rollout

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// withDaemonSet is an API with one DaemonSet, whose state depends on the minute.
type withDaemonSet struct {
	*kubetest.Server
	began time.Time
	state func(set *appsv1.DaemonSet, minute int32)
}

func (api withDaemonSet) RoundTrip(r *http.Request) (*http.Response, error) {
	if !strings.HasSuffix(r.URL.Path, "/daemonsets") {
		return api.Server.RoundTrip(r)
	}

	set := appsv1.DaemonSet{Namespace: metav1.NamespaceSystem, Name: "calico-node"}
	set.Spec.Template.Spec.PriorityClassName = "system-node-critical"
	set.Status = appsv1.DaemonSetStatus{DesiredNumberScheduled: 30, CurrentNumberScheduled: 30}
	api.state(&set, int32(time.Since(api.began).Minutes()))

	answer := httptest.NewRecorder()
	answer.Header().Set("Content-Type", "application/json")
	err := json.NewEncoder(answer).Encode(appsv1.DaemonSetList{Items: []appsv1.DaemonSet{set}})
	return answer.Result(), err
}

func TestAwaitFollowsACriticalDaemonSet(t *testing.T) {
	for name, tt := range map[string]struct {
		state      func(set *appsv1.DaemonSet, minute int32)
		waits      time.Duration
		last       string
		firstNodes bool
	}{
		"its first nodes suffice": {
			state: func(set *appsv1.DaemonSet, minute int32) {
				set.Status.UpdatedNumberScheduled, set.Status.NumberUnavailable = minute+1, 1
			},
			firstNodes: true, waits: 3 * time.Minute,
			last: "DaemonSet kube-system/calico-node has worked on its first nodes (4 of 30 pods updated), so workers are replaced while it rolls out",
		},
		"its first pods do not become ready": {
			state: func(set *appsv1.DaemonSet, _ int32) {
				set.Status.UpdatedNumberScheduled, set.Status.NumberUnavailable = 3, 3
			},
			firstNodes: true, waits: Patience, last: "continuing, although DaemonSet kube-system/calico-node has stalled in its rollout (3 of 30 pods updated)",
		},
		"it advances": {
			state: func(set *appsv1.DaemonSet, minute int32) { set.Status.UpdatedNumberScheduled = minute },
			waits: 30 * time.Minute, last: "waiting: DaemonSet kube-system/calico-node is rolling out (29 of 30 pods updated)",
		},
		"it stalls": {
			state: func(set *appsv1.DaemonSet, minute int32) { set.Status.UpdatedNumberScheduled = min(minute, 20) },
			waits: 20*time.Minute + Patience, last: "continuing, although DaemonSet kube-system/calico-node has stalled in its rollout (20 of 30 pods updated)",
		},
		"it ends beside a node that is down": {
			state: func(set *appsv1.DaemonSet, minute int32) {
				set.Status.UpdatedNumberScheduled, set.Status.NumberUnavailable = min(minute, 30), 1
			},
			waits: 30*time.Minute + Patience, last: "waiting: DaemonSet kube-system/calico-node is rolling out (30 of 30 pods updated)",
		},
		"only new nodes get updated pods": {
			state: func(set *appsv1.DaemonSet, minute int32) {
				set.Status = appsv1.DaemonSetStatus{DesiredNumberScheduled: 30 + minute, CurrentNumberScheduled: 30 + minute, UpdatedNumberScheduled: minute}
			},
			waits: Patience, last: "continuing, although DaemonSet kube-system/calico-node has stalled in its rollout (3 of 33 pods updated)",
		},
		"its template changes all the time": {
			state: func(set *appsv1.DaemonSet, minute int32) { set.Status.ObservedGeneration = int64(minute) },
			waits: (maxTemplates-1)*time.Minute + Patience, last: "continuing, although DaemonSet kube-system/calico-node has stalled in its rollout (0 of 30 pods updated)",
		},
		"it has the strategy OnDelete": {state: func(set *appsv1.DaemonSet, _ int32) {
			set.Spec.UpdateStrategy.Type = appsv1.OnDeleteDaemonSetStrategyType
		}},
		"it is not critical": {state: func(set *appsv1.DaemonSet, _ int32) { set.Spec.Template.Spec.PriorityClassName = "" }},
		"it is up to date, and a node is down": {state: func(set *appsv1.DaemonSet, _ int32) {
			set.Status.UpdatedNumberScheduled, set.Status.NumberUnavailable = 30, 1
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a, server := newAddons(t)
				began := time.Now()
				a.Kube, a.Poll = kubetest.ClientBy(t, "", withDaemonSet{server, began, tt.state}), time.Minute
				a.FirstNodesSuffice = tt.firstNodes

				last := ""
				err := a.Await(t.Context(), func(line string) { last = line })

				if waited := time.Since(began); err != nil || waited != tt.waits || last != tt.last {
					t.Errorf("got %v after %v, and %q; want to wait %v, and %q", err, waited, last, tt.waits, tt.last)
				}
			})
		})
	}
}
