package kopsexec_test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

// The times of kops update cluster.
const (
	// kopsPreview is a third of the 45.9 to 51.8 s of a dry run with three previews in turn, rounded down (test/figures.md).
	kopsPreview = 15 * time.Second
	// kopsUpdate is assumed. An update reads all that a preview does, and then makes its changes.
	kopsUpdate = 2 * kopsPreview
)

// addonsApplied pass after each of Muster's updates, until the add-ons are applied. The control plane does that once a minute
// (kOps v1.36.3:pkg/model/components/channels/model.go:44), and is assumed to take 15 s. kOps does not wait for it.
const addonsApplied = 45 * time.Second

// wholeVariant is what a cluster has beside its size, and how it is migrated.
type wholeVariant struct {
	threeGroups bool // of workers, one in each zone
	calico      bool
	balancers   bool // an ingress controller is behind a Service's load balancer, with externalTrafficPolicy: Local
	toKops      kops.Release
	maxAway     int
	// podsPerWorker is how many pods of Deployments each worker has. Half as many again would fit. Default 8.
	podsPerWorker int
	// workloads take the place of those pods, and of the databases.
	workloads []workloadtest.Workload
}

// wholeCluster is a cluster with three control-plane nodes, an NLB and workloads, on an AWS that takes its time.
type wholeCluster struct {
	*appSetup
	slow *slowAWS
	// api has the workloads, and what the variant adds.
	api http.RoundTripper
}

// wholeWorkloads returns Deployments of various sizes, and a database with three replicas for every six workers. They are in 12
// namespaces, and have no budgets.
func wholeWorkloads(workers, podsPerWorker int) (all []workloadtest.Workload) {
	sizes := []int{2, 3, 4, 1, 10, 2, 3, 15}
	for n, left := 0, workers*podsPerWorker; left > 0; n++ {
		replicas := min(sizes[n%len(sizes)], left)
		left -= replicas
		all = append(all, workloadtest.Workload{
			Name: fmt.Sprint("app-", n), Namespace: fmt.Sprint("team-", n%12), Replicas: replicas, Startup: benchStartup, Shutdown: benchDrain,
		})
	}

	kinds := []workloadtest.Kind{workloadtest.StatefulSet, workloadtest.StatefulSet, workloadtest.Custom}
	for n := range (workers + 5) / 6 {
		all = append(all, workloadtest.Workload{
			Name: fmt.Sprint("db-", n), Namespace: fmt.Sprint("team-", n%12), Replicas: 3, Startup: 45 * time.Second, Shutdown: 30 * time.Second,
			Kind: kinds[n%len(kinds)], ReadWriteOnce: true, Parallel: n%len(kinds) == 1, OnePerNode: workers > 3,
		})
	}

	return all
}

// newWholeCluster returns a running cluster. Its kubelets work whenever a machine boots or ends, and after each pause. Call it in a synctest
// bubble.
func newWholeCluster(t *testing.T, workers int, v wholeVariant, pause time.Duration) *wholeCluster {
	pods := cmp.Or(v.podsPerWorker, 8)
	c := appCluster{seed: 1, workers: workers, zones: 1, sameZone: true, podsPerNode: pods * 3 / 2, workloads: wholeWorkloads(workers, pods)}
	if v.workloads != nil {
		c.workloads = v.workloads
	}
	if v.threeGroups {
		c.zones = 3
	}
	if v.balancers {
		c.workloads = append(c.workloads, ingressPods(3))
	}

	state := &fakeAWSStore{Store: &mem.Store{Name: "kops-state"}}
	s, aws := setupWithoutBoots(t, state, func(st *kopstest.FakeState) { c.addWorkerGroups(t, state, st) }, "")
	s.spreadControlPlane(aws)
	c.resizeWorkerGroups(s, aws)
	if v.calico {
		s.editObject("config", "  networkCIDR:", "  networking:\n    calico: {}\n  networkCIDR:")
	}

	slow := slowDown(t.Context(), state)
	s.provider, s.operator, s.toKops = slow, slow, v.toKops
	w := &wholeCluster{appSetup: &appSetup{setup: s, appCluster: c, aws: aws}, slow: slow}
	w.slowDownKops()
	w.bootSlowly(pause)

	w.apps, w.hasApps = workloadtest.Start(s.kube, c.seed, c.workloads...), true
	w.api, slow.onTermination = w.apps, w.apps.Terminate
	if v.balancers {
		w.api = addBalancer(w.appSetup, frontEnd{local: true, allGroups: true})
	}
	if v.calico {
		w.addCalico()
	}

	return w
}

// config is that of a process with the command's defaults, which include the client's rate of requests.
func (w *wholeCluster) config(f plan.File, progress reconcile.Progress) reconcile.Config {
	client, err := typed.New(&rest.Config{Host: "http://api.example.net", Transport: w.api, ContentConfig: workloadtest.Content})
	if err != nil {
		w.t.Fatal(err)
	}

	executor := w.executor(f, func(c *kopsexec.Config) {
		useDefaults(c)
		c.Kube = client
		waitForAddons(c.Kops)
		waitForAddons(c.OldKops)
	})

	return reconcile.Config{Plan: f, Store: w.store, Owner: "test", Progress: progress, Executor: executor}
}

// waitForAddons makes each update last until its add-ons are applied, which the fakes do at once.
func waitForAddons(k *kopsbin.Kops) {
	start := k.Start
	k.Start = func(ctx context.Context, args []string, out io.Writer) error {
		if slices.Contains(args, "update") && slices.Contains(args, "--yes") {
			defer time.Sleep(addonsApplied)
		}
		return start(ctx, args, out)
	}
}

func (w *wholeCluster) slowDownKops() {
	find := w.find
	w.find = func(version string) *kopsbin.Kops {
		k := find(version)
		start := k.Start
		k.Start = func(ctx context.Context, args []string, out io.Writer) error {
			switch isUpdate := slices.Contains(args, "update"); {
			case isUpdate && slices.Contains(args, "--yes"):
				time.Sleep(kopsUpdate)
			case isUpdate:
				time.Sleep(kopsPreview)
			}
			return start(ctx, args, out)
		}
		return k
	}
}

// bootSlowly lets each instance join when its time has come.
func (w *wholeCluster) bootSlowly(pause time.Duration) {
	booter := &kopstest.Booter{
		Cluster: w.name, Store: w.store, Provider: w.slow, Kube: w.kube.Client(w.t), Every: pause, Wake: w.slow.wake, NoWebPods: true, NoHeartbeats: true,
	}
	booter.Refuse(func(_ cloud.Group, i cloud.Instance) bool {
		times, exists := w.slow.instance(i.ID)
		return !exists || !times.hasJoinedFor(0)
	})

	booter.EditNode = func(g cloud.Group, n *corev1.Node) {
		times, _ := w.slow.instance(n.Name)
		w.describeNode(g, n, !times.isNew)

		if times.isNew && times.isControlPlane {
			n.Status.Conditions[0].Status = corev1.ConditionFalse
			time.AfterFunc(untilReady, func() { w.markReady(n.Name) })
		}
	}

	w.runBooter(booter)
}

func (w *wholeCluster) markReady(name string) {
	if n := w.kube.Node(name); n != nil {
		n.Status.Conditions[0].Status = corev1.ConditionTrue
		w.kube.PutNode(*n)
	}
}

func (w *wholeCluster) addCalico() {
	calico, others := &fakeCalico{}, w.api
	calico.start(w.setup)

	w.api = transportFunc(func(r *http.Request) (*http.Response, error) {
		if strings.HasSuffix(r.URL.Path, "/kube-system/daemonsets") {
			return calico.RoundTrip(r)
		}
		return others.RoundTrip(r)
	})
}
