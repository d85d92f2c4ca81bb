package kopsexec_test

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

// Only old workers have the label oldLabel and are in oldZone, so a workload that needs either fits on no new node.
var oldLabel = map[string]string{"example.com/disk": "ssd"}

const oldZone = "us-east-1f"

// zoneLetters end the names of the zones, and those of the workers' instance groups.
var zoneLetters = []string{"a", "b", "c"}

// onWorkers selects all workers.
var onWorkers = map[string]string{"node-role.kubernetes.io/node": ""}

// groupLabel has the name of a node's instance group.
const groupLabel = "kops.k8s.io/instancegroup"

// appCluster describes a cluster on the fake AWS that has workloads.
type appCluster struct {
	seed         uint64
	workers      int           // default 2
	zones        int           // each has an instance group of workers, and its old workers are not in oldZone; default 1, where they are
	sameZone     bool          // old and new workers of the only group are in one zone
	controlPlane int           // nodes; default 3
	noSurge      bool          // maxSurge is 0
	maxAway      int           // default: as the spec says
	podsPerNode  int           // that fit on a worker; default 110
	restricted   bool          // Muster has the narrowest Kubernetes role
	releasedRole bool          // Muster has the role of release a9bfe0d
	bootTime     time.Duration // of a new instance; default up to 10 s
	workloads    []workloadtest.Workload
}

// String describes a cluster for the message of a failed test.
func (c appCluster) String() string {
	text := fmt.Sprintf("%d workers in %d zones, %d control-plane nodes, no surge %t, --max-away %d, restricted role %t, released role %t",
		c.workers, c.zones, c.controlPlane, c.noSurge, c.maxAway, c.restricted, c.releasedRole)
	for _, w := range c.workloads {
		text += fmt.Sprintf("\n  %+v", w)
	}

	return text
}

// hasFullRole reports whether Muster may release pods, and create trial pods.
func (c appCluster) hasFullRole() bool { return !c.restricted && !c.releasedRole }

// appSetup is a setup with simulated workloads, and the plan of its migration.
type appSetup struct {
	*setup
	appCluster
	aws  kopstest.FakeAWS
	apps *workloadtest.Cluster
	file plan.File
	// disturbed is the key of a workload that the test rolls out or scales.
	disturbed string
	// oldWorkers are the names of the workers at the start.
	oldWorkers []string
}

// setupWithApps returns a cluster whose workloads have been running for an hour. Call it in a synctest bubble.
func setupWithApps(t *testing.T, c appCluster) *appSetup {
	t.Helper()
	c.workers, c.controlPlane = cmp.Or(c.workers, 2), cmp.Or(c.controlPlane, 3)
	c.zones = cmp.Or(c.zones, 1)

	state := &mem.Store{Name: "kops-state"}
	s, aws := setupWithoutBoots(t, state, func(st *kopstest.FakeState) { c.addWorkerGroups(t, state, st) }, "")
	err := aws.Change(t.Context(), func(st *kopstest.FakeState) error {
		st.Groups[0].Size, st.Instances = c.controlPlane, st.Instances[3-c.controlPlane:]
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	s.editObject("instancegroup/"+controlPlaneGroup, "minSize: 2", fmt.Sprint("minSize: ", c.controlPlane))
	c.resizeWorkerGroups(s, aws)

	a := &appSetup{setup: s, appCluster: c, aws: aws}
	a.startApps(&kopstest.Booter{Cluster: s.name, Store: s.store, Provider: s.provider, Every: 10 * time.Second})
	a.file = s.planFor(plan.Options{To: cluster.None, MaxAway: limit.Amount{N: c.maxAway}})

	return a
}

// resizeWorkerGroups spreads the workers over the zones.
func (c appCluster) resizeWorkerGroups(s *setup, aws kopstest.FakeAWS) {
	for zone, letter := range zoneLetters[:c.zones] {
		size := c.workers / c.zones
		if zone < c.workers%c.zones {
			size++
		}

		if zone == 0 {
			s.resizeWorkers(aws, size) // the only group that may have to shrink
		} else if err := aws.Resize(s.t.Context(), "nodes-"+letter, size); err != nil {
			s.t.Fatal(err)
		}

		if c.noSurge {
			s.editObject("instancegroup/nodes-"+letter, "  role:", "  rollingUpdate: {maxSurge: 0}\n  role:")
		}
	}
}

// addWorkerGroups copies the instance group nodes-a for each further zone.
func (c appCluster) addWorkerGroups(t *testing.T, state store.Store, st *kopstest.FakeState) {
	first := st.Groups[1]

	for _, letter := range zoneLetters[1:c.zones] {
		g := first
		g.Name = "nodes-" + letter
		g.ID, g.Versions = g.Name+"."+st.Cluster, []string{strings.ReplaceAll(first.Versions[0], first.Name, g.Name)}
		st.Groups = append(st.Groups, g)

		_, err := state.Put(t.Context(), store.Paths(st.Cluster).Group(g.Name), []byte(instanceGroup(g.Name, "Node")), store.Absent)
		if err != nil {
			t.Fatal(err)
		}
	}
}

// startApps boots the machines, and starts the workloads on them. The booter does not see their pods.
func (a *appSetup) startApps(booter *kopstest.Booter) {
	a.t.Helper()

	var started atomic.Bool
	booter.Kube, booter.NoWebPods = a.kube.Client(a.t), true
	booter.EditNode = func(g cloud.Group, n *corev1.Node) { a.describeNode(g, n, !started.Load()) }
	a.runBooter(booter)
	started.Store(true)

	for _, name := range a.kube.Nodes() {
		if labels.SelectorFromSet(oldLabel).Matches(labels.Set(a.kube.Node(name).Labels)) {
			a.oldWorkers = append(a.oldWorkers, name)
		}
	}

	if a.bootTime > 0 {
		a.slowBoots(a.bootTime)
	}

	a.apps, a.hasApps = workloadtest.Start(a.kube, a.seed, a.workloads...), true
	switch {
	case a.restricted:
		a.apps.Forbid(workloadtest.RestrictedRole)
	case a.releasedRole:
		a.apps.Forbid(workloadtest.ReleasedRole)
	}
	if a.operator != nil {
		a.operator = appMachines{a.operator, a.apps}
	}
}

// addApps gives workloads to another kind of setup, in place of its pods web-ID.
func addApps(s *setup, c appCluster) *appSetup {
	s.stopBooter()

	err := s.kube.Client(s.t).CoreV1().Pods("shop").DeleteCollection(s.t.Context(), metav1.DeleteOptions{}, metav1.ListOptions{})
	if err != nil {
		s.t.Fatal(err)
	}

	seen, err := s.booter.Provider.Observe(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	for _, g := range seen.Groups {
		for _, i := range g.Instances {
			n := s.kube.Node(i.ID)
			c.describeNode(g, n, true)
			s.kube.PutNode(*n)
		}
	}

	a, old := &appSetup{setup: s, appCluster: c}, s.booter
	a.startApps(&kopstest.Booter{Cluster: s.name, Store: s.store, Provider: old.Provider, Environment: old.Environment, Every: 10 * time.Second})
	a.file = s.plan(cluster.None)

	return a
}

// describeNode gives a Node what the scheduler reads.
func (c appCluster) describeNode(g cloud.Group, n *corev1.Node, isOld bool) {
	all := map[string]string{corev1.LabelHostname: n.Name, corev1.LabelTopologyZone: "us-east-1a", groupLabel: g.Name}
	maps.Copy(all, n.Labels)
	n.Labels, n.CreationTimestamp = all, metav1.Now()

	if isOld {
		n.CreationTimestamp = metav1.NewTime(time.Now().Add(-24 * time.Hour))
	}

	if g.Role == cluster.RoleControlPlane {
		n.Labels["node-role.kubernetes.io/control-plane"] = ""
		n.Spec.Taints = []corev1.Taint{{Key: "node-role.kubernetes.io/control-plane", Effect: corev1.TaintEffectNoSchedule}}
		return
	}

	n.Status.Allocatable = corev1.ResourceList{
		corev1.ResourcePods: *resource.NewQuantity(int64(cmp.Or(c.podsPerNode, 110)), resource.DecimalSI), corev1.ResourceCPU: resource.MustParse("16"),
	}
	maps.Copy(n.Labels, onWorkers)
	if isOld {
		maps.Copy(n.Labels, oldLabel)
	}

	switch {
	case c.zones > 1:
		n.Labels[corev1.LabelTopologyZone] = "us-east-1" + strings.TrimPrefix(g.Name, "nodes-")
	case isOld && !c.sameZone:
		n.Labels[corev1.LabelTopologyZone] = oldZone
	}
}

// useDefaults gives an executor the defaults of the command's flags.
func useDefaults(c *kopsexec.Config) {
	c.JoinWithin, c.DrainWithin, c.Poll = 0, 0, 0
	c.MinReady, c.PostDrainDelay = 10*time.Second, 5*time.Second
}

// connect makes an executor use the simulated workloads, with the command's defaults.
func (a *appSetup) connect(c *kopsexec.Config) {
	useDefaults(c)
	c.Kube = a.apps.Client(a.t)
}

// appMachines tell the simulation of a termination at once. The booter deletes the Node only when it next looks.
type appMachines struct {
	cloudOperator
	apps *workloadtest.Cluster
}

func (m appMachines) Terminate(ctx context.Context, id string) error {
	m.apps.Terminate(id)
	return m.cloudOperator.Terminate(ctx, id)
}

func (m appMachines) UndoSurge(ctx context.Context, group string, old, remove []string, confirm func(context.Context, string) (bool, error)) error {
	return m.cloudOperator.UndoSurge(ctx, group, old, remove, func(ctx context.Context, id string) (bool, error) {
		mayTerminate, err := confirm(ctx, id)
		if mayTerminate {
			m.apps.Terminate(id)
		}
		return mayTerminate, err
	})
}

// pass runs the migration or its rollback in a new process, with every step approved. change may be nil.
func (a *appSetup) pass(direction journal.Direction, change func(*kopsexec.Config)) (reconcile.Result, *trace) {
	a.t.Helper()

	return a.reconcileOnce(a.file, reconcile.Config{Direction: direction}, func(c *kopsexec.Config) {
		a.connect(c)
		if change != nil {
			change(c)
		}
	})
}

// wantEnd fails the test unless a pass ends as expected.
func (a *appSetup) wantEnd(ended string, direction journal.Direction, change func(*kopsexec.Config)) (reconcile.Result, *trace) {
	a.t.Helper()

	result, progress := a.pass(direction, change)
	a.checkEnded(ended, result, progress)

	return result, progress
}

func (a *appSetup) checkEnded(ended string, result reconcile.Result, progress *trace) {
	a.t.Helper()

	if result.Ended != ended {
		a.t.Fatalf("%s in %s: %s; want %s\n%s%s\n%s", result.Ended, result.StepID, result.Why, ended, a.describePods(a.t.Context()), a.appCluster, progress)
	}
}

// migrateUpTo runs a number of the migration's steps.
func (a *appSetup) migrateUpTo(steps int) {
	a.t.Helper()
	a.reconcileOnce(a.file, reconcile.Config{Gates: a.until(a.file, steps)}, a.connect)
}

// transportFunc is a function as an [http.RoundTripper].
type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// by makes an executor send its requests to an API.
func (a *appSetup) by(api http.RoundTripper) func(*kopsexec.Config) {
	client, err := typed.New(&rest.Config{Host: "http://api.example.net", Transport: api, QPS: -1, ContentConfig: workloadtest.Content})
	if err != nil {
		a.t.Fatal(err)
	}

	return func(c *kopsexec.Config) { c.Kube = client }
}

// afterEach returns an API that calls watch after each request to another. No two calls overlap.
func afterEach(api http.RoundTripper, watch func(*http.Request)) http.RoundTripper {
	var mu sync.Mutex

	return transportFunc(func(r *http.Request) (*http.Response, error) {
		response, err := api.RoundTrip(r)

		mu.Lock()
		defer mu.Unlock()
		watch(r)

		return response, err
	})
}

// changesPod reports whether a request creates, patches, evicts or deletes a pod in the namespace shop whose name has a prefix.
func changesPod(r *http.Request, prefix string) bool {
	name, isPod := strings.CutPrefix(r.URL.Path, "/api/v1/namespaces/shop/pods")
	isChange := r.Method != http.MethodGet && !r.URL.Query().Has("dryRun")

	return isPod && isChange && strings.HasPrefix(strings.TrimPrefix(name, "/"), prefix)
}

// duringMove returns the workloads' API. It calls do once, some time after the first pod of a Deployment has begun to move.
func (a *appSetup) duringMove(name string, delay time.Duration, do func()) http.RoundTripper {
	return duringMoveThrough(a.apps, name, delay, do)
}

// duringMoveThrough is [appSetup.duringMove] for another API.
func duringMoveThrough(api http.RoundTripper, name string, delay time.Duration, do func()) http.RoundTripper {
	var began time.Time
	var once sync.Once

	return afterEach(api, func(r *http.Request) {
		if began.IsZero() && changesPod(r, name+"-") {
			began = time.Now()
		}
		if !began.IsZero() && time.Since(began) >= delay {
			once.Do(do)
		}
	})
}

// ignoring gives an executor the values of --ignore-pod.
func ignoring(values ...string) func(*kopsexec.Config) {
	return func(c *kopsexec.Config) { c.IgnorePods = values }
}

// describePods lists the pods of the workloads that are not ready, for the message of a failed test.
func (a *appSetup) describePods(ctx context.Context) string {
	pods, err := a.apps.Client(a.t).CoreV1().Pods("").List(ctx, metav1.ListOptions{LabelSelector: "app", FieldSelector: "status.phase!=Succeeded"})
	if err != nil {
		return err.Error()
	}

	var text strings.Builder
	for _, p := range pods.Items {
		for _, c := range p.Status.Conditions {
			if c.Status != corev1.ConditionTrue {
				fmt.Fprintf(&text, "pod %s on %q: %s for %s\n", p.Name, p.Spec.NodeName, c.Message, time.Since(c.LastTransitionTime.Time))
				break
			}
		}
	}

	return text.String()
}

func TestAMigrationMovesEveryWorkloadToNewNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := setupWithApps(t, appCluster{workloads: []workloadtest.Workload{
			{Name: "web", Replicas: 4, Startup: 30 * time.Second, Budget: &workloadtest.Budget{MaxUnavailable: 1}},
			{Name: "db", Kind: workloadtest.StatefulSet, Replicas: 2, Shutdown: 20 * time.Second},
		}})

		a.wantMigrated(nil)

		for _, w := range a.workloads {
			record := a.apps.Record(w.Key())
			if record.Ready != w.Replicas || !record.Proven || record.Evictions < w.Replicas {
				t.Errorf("%s: %+v", w.Key(), record)
			}
		}
	})
}
