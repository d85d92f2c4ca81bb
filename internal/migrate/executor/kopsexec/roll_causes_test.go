package kopsexec_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// wantStopIn runs a pass, and expects it to stop with the cluster in a state.
func (s *setup) wantStopIn(state runstate.ClusterState, f plan.File, c reconcile.Config) (reconcile.Result, *trace) {
	s.t.Helper()

	r, progress := s.reconcileOnce(f, c, nil)
	if r.Ended != runstate.EndedStopped || r.Stop.Cluster != state {
		s.t.Fatalf("%s in the state %q: %s; want a stop in the state %q\n%s", r.Ended, string(r.Stop.Cluster), r.Why, string(state), progress)
	}
	return r, progress
}

func TestWorkersThatCannotJoinAreUrgentUntilOneDoes(t *testing.T) {
	for name, setBroken := range map[string]func(s *setup, old []string, broken bool){
		"it never registers": func(s *setup, _ []string, broken bool) {
			s.booter.Refuse(func(cloud.Group, cloud.Instance) bool { return broken })
		},
		"its pods cannot be reached": func(s *setup, old []string, broken bool) {
			s.booter.CutOffPods(func(node string) bool { return broken && !slices.Contains(old, node) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, _ := slowSetup(t, 2)
				f, old := s.plan(cluster.None), running(s.group("nodes-a"))

				setBroken(s, old, true)
				s.wantStopIn(runstate.WorkersCannotJoin, f, reconcile.Config{})

				setBroken(s, old, false)
				s.slowBoots(time.Minute)
				s.blockEvictions()
				s.wantStopIn(runstate.Stable, f, reconcile.Config{})
			})
		})
	}
}

func TestWorkersThatCannotJoinAreUrgentUntilARollbackHasRestoredTheirTemplates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := slowSetup(t, 2)
		f := s.plan(cluster.None)
		s.booter.Refuse(func(cloud.Group, cloud.Instance) bool { return true })
		s.wantStopIn(runstate.WorkersCannotJoin, f, reconcile.Config{})

		s.booter.Refuse(func(cloud.Group, cloud.Instance) bool { return false })
		s.wantEnd(f, journal.Back, runstate.EndedRolledBack)
		record, err := runstate.Read(t.Context(), s.store, s.name, runstate.RunID(f))
		if err != nil {
			t.Fatal(err)
		}

		var at runstate.Position
		at.States = map[runstate.ClusterState]runstate.Origin{}
		for _, e := range record.Entries {
			if err := at.Apply(f, e); err != nil {
				t.Fatal(err)
			}
			_, holds := at.States[runstate.WorkersCannotJoin]
			restoresLater := slices.ContainsFunc(at.Pass.Steps[at.Pass.Done:], func(s plan.Planned) bool { return s.ID.Restores() != "" })
			if at.Pass.Direction == journal.Back && holds != restoresLater {
				t.Fatalf("after entry %d of step %q, the state holds: %v", e.Seq, e.Step, holds)
			}
		}
	})
}

func TestAWaitAndAStopSayWhyNoInstanceIsLaunched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, aws := slowSetup(t, 2)
		f := s.plan(cluster.None)
		const quota = "You have requested more vCPU capacity than your current vCPU limit of 32 allows"
		if err := aws.FailLaunches(t.Context(), s.group("nodes-a").ID, quota); err != nil {
			t.Fatal(err)
		}

		r, progress := s.wantStopIn(runstate.Stable, f, reconcile.Config{})

		const why = "instance group nodes-a has 1 of 2 instances, because a launch has failed: " + quota
		if !strings.Contains(r.Why, why) || !strings.Contains(progress.String(), "waiting: "+why) {
			t.Errorf("it stops because %s\n%s", r.Why, progress)
		}
	})
}

// daemonSetEvents answers the lists of events by reason, as if the API server had just refused a pod of the CNI.
type daemonSetEvents struct {
	next            http.RoundTripper
	refusal         string
	wasCreatedSince bool
}

func (d daemonSetEvents) RoundTrip(r *http.Request) (*http.Response, error) {
	reason, byReason := strings.CutPrefix(r.URL.Query().Get("fieldSelector"), "reason=")
	if !byReason {
		return d.next.RoundTrip(r)
	}

	event := corev1.Event{InvolvedObject: corev1.ObjectReference{Kind: "DaemonSet", Name: "cilium"}, Reason: reason, LastTimestamp: metav1.Now()}
	switch {
	case reason == "FailedCreate":
		event.Message = d.refusal
	case !d.wasCreatedSince:
		event.LastTimestamp.Time = time.Now().Add(-time.Hour)
	}

	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	err := json.NewEncoder(w).Encode(corev1.EventList{Items: []corev1.Event{event}})
	return w.Result(), err
}

func TestAStopBeginsWithTheWebhookThatKeepsANodeFromItsNetwork(t *testing.T) {
	const (
		refusal  = `Error creating: Internal error occurred: failed calling webhook "pods.policy.example.com": context deadline exceeded`
		notReady = "container runtime network not ready: NetworkReady=false reason:NetworkPluginNotReady"
	)
	for name, wasCreatedSince := range map[string]bool{"it still refuses": false, "the pod has been created since": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, _ := slowSetup(t, 2)
				s.booter.Refuse(func(_ cloud.Group, i cloud.Instance) bool {
					n := kubetest.ReadyNode(i.ID, i.Zone)
					n.Status.Conditions[0].Status, n.Status.Conditions[0].Message = corev1.ConditionFalse, notReady
					s.kube.PutNode(n)
					return false
				})
				events := daemonSetEvents{next: s.kube, refusal: refusal, wasCreatedSince: wasCreatedSince}

				r, _ := s.reconcileOnce(s.plan(cluster.None), reconcile.Config{}, func(c *kopsexec.Config) { c.Kube = kubetest.ClientBy(t, "", events) })

				_, failures, _ := strings.Cut(r.Why, "within 15 min: ")
				namesTheWebhook := strings.HasPrefix(failures, "DaemonSet kube-system/cilium cannot create a pod: Error creating: Internal error occurred: failed calling webhook")
				if namesTheWebhook == wasCreatedSince || !strings.Contains(failures, "is not Ready ("+notReady+")") {
					t.Errorf("it stops because %s", r.Why)
				}
			})
		})
	}
}
