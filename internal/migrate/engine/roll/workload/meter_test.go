package workload_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/workload"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

// A meteredPod belongs to one ReplicaSet, and runs on the node that has its name. Its times are seconds since the test began.
type meteredPod struct {
	name             string
	ready            bool
	changed          int
	deleted, crashed int
	lacksMachine     bool
}

func (m meteredPod) summarize(began time.Time) workload.Pod {
	at := func(second int) metav1.Time { return metav1.NewTime(began.Add(time.Duration(second) * time.Second)) }

	p := &corev1.Pod{Namespace: "shop", Name: m.name, UID: types.UID(m.name), Spec: corev1.PodSpec{NodeName: m.name}}
	p.OwnerReferences = []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "ReplicaSet", Name: "web", Controller: new(true)}}
	p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse, LastTransitionTime: at(m.changed)}}
	if m.ready {
		p.Status.Conditions[0].Status = corev1.ConditionTrue
	}
	if m.deleted > 0 {
		p.DeletionTimestamp, p.DeletionGracePeriodSeconds = new(at(m.deleted+30)), new(int64(30))
	}
	if m.crashed > 0 {
		exit := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{FinishedAt: at(m.crashed)}}
		p.Status.ContainerStatuses = []corev1.ContainerStatus{{RestartCount: 1, LastTerminationState: exit}}
	}

	return workload.Summarize(p)
}

func TestAMeterTakesTheTimesOfAnOutageFromThePods(t *testing.T) {
	old := meteredPod{name: "a", ready: true, changed: -3600}
	deleted, lost := old, old
	deleted.deleted, lost.lacksMachine = 3, true
	readyAt := func(second int) meteredPod { return meteredPod{name: "b", ready: true, changed: second} }

	// A workload that has a pod needs no request.
	client, err := typed.New(&rest.Config{Host: "http://api.example.net", Transport: http.NewFileTransport(http.Dir(t.TempDir()))})
	if err != nil {
		t.Fatal(err)
	}

	for name, test := range map[string]struct {
		later [][]meteredPod // ten seconds apart
		want  string
	}{
		"an eviction":                     {[][]meteredPod{{deleted, {name: "b"}}, {readyAt(17)}}, "3-17"},
		"between two observations":        {[][]meteredPod{{deleted, readyAt(8)}}, "3-8"},
		"a crash between them":            {[][]meteredPod{{{name: "a", ready: true, crashed: 2, changed: 7}}}, "2-7"},
		"a rollout":                       {[][]meteredPod{{deleted, readyAt(3)}}, ""},
		"a rollout whose old pod is gone": {[][]meteredPod{{readyAt(8)}}, ""},
		"a clock that is far ahead":       {[][]meteredPod{{deleted, {name: "b"}}, {readyAt(3600)}}, "3-20"},
		"a machine that has ended":        {[][]meteredPod{{lost}, {lost, readyAt(15)}}, "0-15"},
		"a machine that a list has lost":  {[][]meteredPod{{lost}, {old}}, "0-0"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				var ended []string
				meter := workload.NewMeter(workload.MeterConfig{
					Client: client,
					Load: func(context.Context) (workload.Census, runstate.OutageLog) {
						return workload.Census{}, runstate.OutageLog{}
					},
					Record: func(_ context.Context, note runstate.OutageNote) error {
						if o := note.Outages["ReplicaSet shop/web"]; !o.To.IsZero() && !o.Estimated {
							ended = append(ended, fmt.Sprint(o.From.Sub(began).Seconds(), "-", o.To.Sub(began).Seconds()))
						}
						return nil
					},
				})

				for _, listed := range append([][]meteredPod{{old}}, test.later...) {
					var group roll.Group
					var pods []workload.Pod
					for _, p := range listed {
						pods = append(pods, p.summarize(began))
						if !p.lacksMachine {
							group.Instances = append(group.Instances, roll.Instance{Node: &roll.Node{Name: p.name}})
						}
					}

					if err := meter.Observe(t.Context(), roll.Snapshot{Time: time.Now(), Groups: []roll.Group{group}}, pods); err != nil {
						t.Fatal(err)
					}
					time.Sleep(10 * time.Second)
				}

				if got := strings.Join(ended, " "); got != test.want {
					t.Errorf("got the outages %q, want %q", got, test.want)
				}
			})
		})
	}
}
