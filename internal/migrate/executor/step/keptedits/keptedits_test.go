package keptedits

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/executor/check/rollout"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

const (
	configPath = "/api/v1/namespaces/kube-system/configmaps/cilium-config"
	configName = "ConfigMap/kube-system/cilium-config"
	addon      = "networking.cilium.io"
	// podStart is how long the successor of an evicted pod takes to become ready.
	podStart = 40 * time.Second
)

// A world has a ConfigMap whose MTU is kept, just after an update. Its one field has one manager, as in Kubernetes's reference,
// "Server-Side Apply". test/cluster has the real kOps and API server.
type world struct {
	*testing.T
	config step.Config
	api    *kubetest.Server

	mu          sync.Mutex // guards the fields below
	mtu, writer string
	appliedAt   time.Time
	log         []string
}

func newWorld(t *testing.T) *world {
	w := &world{T: t, api: kubetest.New(), mtu: "1410", writer: "kubectl-edit"}
	w.config = step.Config{Problem: plan.Problem{Cluster: "atlas.k8s.local"}, Store: &mem.Store{}, Run: "run", Poll: time.Second}
	w.config.Kube = kubetest.ClientBy(t, "http://api.example.net", w)
	w.put(store.Paths("atlas.k8s.local").BootstrapChannel(), []byte("spec: {addons: [{name: "+addon+", manifestHash: new}]}"))
	w.record("old")

	c := addondiff.Copy{Addon: addon, Manifest: addondiff.Object{"data": map[string]any{"mtu": "0"}}}
	w.must(json.Unmarshal(w.object(), &c.Object))
	data, err := json.Marshal(c)
	w.must(err)
	w.put(runstate.SavedKey("atlas.k8s.local", "run", c.Name()), data)
	w.must(w.readRecord().Add(t.Context(), c, []addondiff.Path{{"data", "mtu"}}))

	w.startPod("early", "cilium-config")
	time.Sleep(time.Hour)
	return w
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Error(err)
	}
}

func (w *world) put(key string, data []byte) {
	_, err := w.config.Store.Put(w.Context(), key, data, store.Any)
	w.must(err)
}

func (w *world) readRecord() *Record {
	record, err := Read(w.Context(), step.NewEnv(w.config))
	w.must(err)
	return record
}

func (w *world) record(hash string) {
	patch := fmt.Appendf(nil, `{"metadata":{"annotations":{"addons.k8s.io/%s":%q}}}`, addon, `{"manifestHash":"`+hash+`"}`)
	w.must(w.config.Kube.CoreV1().RESTClient().Patch(types.MergePatchType).AbsPath("/api/v1/namespaces/kube-system").Body(patch).Do(w.Context()).Error())
}

func (w *world) write(writer, mtu string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.writer, w.mtu = writer, mtu
	if writer == addondiff.FieldManager {
		w.appliedAt = time.Now()
	}
}

func (w *world) undo() { w.write(addondiff.FieldManager, "0") }

func (w *world) object() []byte {
	w.mu.Lock()
	defer w.mu.Unlock()
	return fmt.Appendf(nil, `{"apiVersion": "v1", "kind": "ConfigMap", "data": {"mtu": %q}, "metadata": {"name": "cilium-config", "namespace": "kube-system",
		"managedFields": [{"manager": "kops", "time": %q}, {"manager": %q, "fieldsV1": {"f:data": {"f:mtu": {}}}}]}}`, w.mtu, w.appliedAt.Format(time.RFC3339), w.writer)
}

func (w *world) wantMTU(mtu string) {
	w.Helper()
	if !strings.Contains(string(w.object()), `"mtu": "`+mtu+`"`) {
		w.Errorf("want the MTU %s in %s\n%q", mtu, w.object(), w.log)
	}
}

func (w *world) startPod(name, configMap string) {
	p := kubetest.RunningPod(metav1.NamespaceSystem, name, "node", "cilium", nil)
	p.UID, p.CreationTimestamp = types.UID(name), metav1.Now()
	p.Spec.Volumes = []corev1.Volume{{ConfigMap: &corev1.ConfigMapVolumeSource{Name: configMap}}}
	w.api.PutPod(p)
}

func (w *world) RoundTrip(r *http.Request) (*http.Response, error) {
	response := httptest.NewRecorder()
	response.Header().Set("Content-Type", "application/json")

	switch {
	case r.URL.Path == "/api/v1":
		fmt.Fprint(response, `{"resources": [{"name": "configmaps", "kind": "ConfigMap", "namespaced": true}]}`)
	case r.URL.Path == configPath:
		if r.Method == http.MethodPatch {
			w.patch(r)
		}
		_, _ = response.Write(w.object())
	case strings.HasSuffix(r.URL.Path, "/eviction"):
		name := strings.Split(r.URL.Path, "/")[6]
		time.AfterFunc(podStart-time.Millisecond, func() { w.startPod(name+"-successor", "cilium-config") })
		fallthrough
	default:
		return w.api.RoundTrip(r)
	}
	return response.Result(), nil
}

func (w *world) patch(r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	patch, err := jsonpatch.DecodePatch(body)
	w.must(err)
	data, err := patch.Apply(w.object())
	w.must(err)

	var patched corev1.ConfigMap
	w.must(json.Unmarshal(data, &patched))
	w.write(r.URL.Query().Get("fieldManager"), patched.Data["mtu"])
}

// makeAgain runs a new process, which is killed after some time.
func (w *world) makeAgain(killedAfter time.Duration) (took time.Duration, _ error) {
	ctx, cancel := context.WithTimeout(w.Context(), killedAfter)
	defer cancel()

	began := time.Now()
	err := MakeAgain(ctx, step.NewEnv(w.config), plan.Planned{}, func(line string) { w.log = append(w.log, line) })
	return time.Since(began), err
}

func (w *world) wantEvicted(pods ...string) {
	w.Helper()
	if evicted := w.api.Evicted(); !slices.Equal(evicted, pods) {
		w.Errorf("evicted %q, want %q\n%q", evicted, pods, w.log)
	}
}

func inWorld(t *testing.T, test func(*world)) {
	synctest.Test(t, func(t *testing.T) { test(newWorld(t)) })
}

// kOps applies an add-on every minute until it is healthy.
func TestAnEditIsMadeAgainUntilKopsHasRecordedTheAddon(t *testing.T) {
	inWorld(t, func(w *world) {
		for minute := range time.Duration(5) {
			at := (minute+1)*time.Minute - time.Millisecond
			time.AfterFunc(at, w.undo)
			if minute < 4 {
				time.AfterFunc(at+2*time.Second, func() { w.wantMTU("1410") })
			} else {
				time.AfterFunc(at, func() { w.record("new") })
			}
		}

		if took, err := w.makeAgain(Timeout); err != nil || took != 5*time.Minute {
			w.Errorf("got %v after %v", err, took)
		}
		w.wantMTU("1410")
		w.wantEvicted()
	})
}

func TestARunStopsWhileKopsMayStillUndoAnEdit(t *testing.T) {
	inWorld(t, func(w *world) {
		took, err := w.makeAgain(Timeout)
		if err == nil || took != rollout.Timeout || !strings.Contains(err.Error(), "--allow-change "+configName) {
			w.Errorf("got %v after %v", err, took)
		}
	})
}

func TestPodsThatStartedWithoutAnEditAreRestartedOneAtATime(t *testing.T) {
	for name, killedAfter := range map[string]time.Duration{"in one process": 0, "with a kill between two restarts": podStart / 2} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.undo()
				w.record("new")
				w.startPod("stale-a", "cilium-config")
				time.Sleep(time.Hour)
				w.startPod("stale-b", "cilium-config")
				w.startPod("unrelated", "coredns")

				restarts := time.Duration(2)
				if killedAfter > 0 {
					_, _ = w.makeAgain(killedAfter)
					w.wantEvicted("kube-system/stale-a")
					time.Sleep(time.Hour)
					restarts = 1
				}
				if took, err := w.makeAgain(Timeout); err != nil || took != restarts*podStart {
					w.Errorf("got %v after %v", err, took)
				}

				_, err := w.makeAgain(Timeout)
				w.must(err)
				w.wantMTU("1410")
				w.wantEvicted("kube-system/stale-a", "kube-system/stale-b")
			})
		})
	}
}

// Muster was killed after an update, and a rollback makes the next one.
func TestPodsFromBetweenTwoUpdatesAreRestarted(t *testing.T) {
	inWorld(t, func(w *world) {
		w.undo()
		w.startPod("stale", "cilium-config")
		time.Sleep(time.Hour)

		w.readRecord().NoteMissingEdits(w.Context())
		w.undo()
		w.record("new")

		_, err := w.makeAgain(Timeout)
		w.must(err)
		w.wantEvicted("kube-system/stale")
	})
}

func TestWhatTheOperatorHasWrittenSinceStays(t *testing.T) {
	inWorld(t, func(w *world) {
		w.record("new")
		w.write("kubectl-patch", "1400")

		_, err := w.makeAgain(Timeout)
		w.must(err)
		w.wantMTU("1400")
		if len(w.log) > 0 {
			w.Errorf("Muster says %q", w.log)
		}
	})
}

func TestWhichPodsDependOnAnObject(t *testing.T) {
	named := corev1.LocalObjectReference{Name: "x"}
	pod := kubetest.RunningPod(metav1.NamespaceSystem, "pod", "node", "cilium", nil)
	pod.OwnerReferences[0].Kind, pod.Spec.ServiceAccountName = "DaemonSet", "account"
	pod.Spec.InitContainers = []corev1.Container{{Env: []corev1.EnvVar{{}, {ValueFrom: &corev1.EnvVarSource{ConfigMapKeyRef: &corev1.ConfigMapKeySelector{LocalObjectReference: named}}}}}}

	for text, depends := range map[string]bool{
		"{kind: ConfigMap, metadata: {name: x}}":                                                 true,
		"{kind: Secret, metadata: {name: x}}":                                                    false,
		"{kind: ServiceAccount, metadata: {name: account}}":                                      true,
		"{kind: DaemonSet, metadata: {name: cilium}, spec: {updateStrategy: {type: OnDelete}}}":  true,
		"{kind: DaemonSet, metadata: {name: another}, spec: {updateStrategy: {type: OnDelete}}}": false,
		"{kind: DaemonSet, metadata: {name: cilium}}":                                            false,
	} {
		objects, err := addondiff.Parse([]byte(text))
		if err != nil || dependsOn(pod, objects[0]) != depends {
			t.Errorf("want %t for %s; %v", depends, text, err)
		}
	}
}

// noSuccessors is a cluster in which no evicted pod gets a ready successor, as if the new release could not run with the kept edit.
type noSuccessors struct{ *world }

func (w noSuccessors) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.HasSuffix(r.URL.Path, "/eviction") {
		return w.api.RoundTrip(r)
	}

	return w.world.RoundTrip(r)
}

func TestAResumedRunEvictsNoOtherPodWhileASuccessorIsMissing(t *testing.T) {
	inWorld(t, func(w *world) {
		w.config.Kube = kubetest.ClientBy(w.T, "http://api.example.net", noSuccessors{w})
		w.undo()
		w.record("new")
		time.Sleep(time.Minute)
		for _, name := range []string{"stale-a", "stale-b", "stale-c"} {
			w.startPod(name, "cilium-config")
		}

		for run := range 4 {
			if _, err := w.makeAgain(Timeout); err == nil {
				w.Errorf("run %d has succeeded without the successor", run+1)
			}
		}
		w.wantEvicted("kube-system/stale-a")

		w.startPod("successor", "cilium-config")
		_, _ = w.makeAgain(Timeout)
		w.wantEvicted("kube-system/stale-a", "kube-system/stale-b")
	})
}
