// Package workloadtest simulates what Kubernetes does with workloads: their controllers, the scheduler, the kubelets, and evictions
// with PodDisruptionBudgets. A [Cluster] stands in front of a [kubetest.Server], which keeps the Nodes and all other pods.
//
// It also keeps its own account of the pods that evictions have taken away, by which a test judges the client: see [Cluster.Breaches],
// [Cluster.Record] and [Cluster.Terminations]. That account knows which pods really work, which the API does not always show.
//
// The simulation has no goroutine and no timer. Each call first works off what has become due since the last one, so idle time
// costs nothing in a synctest bubble. Files that comments cite are those of Kubernetes v1.34.3. Errors of container runtimes,
// network plugins and volume drivers are examples, since Kubernetes only passes them on.
//
// A client may patch the metadata of pods, and create pods of its own, which are called foreign here.
//
// It has no watches, no preemption and no init containers, and its workloads are outside kube-system.
package workloadtest

import (
	"cmp"
	"container/heap"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// Kind is the kind of a workload's top object.
type Kind string

// The kinds of workloads.
const (
	Deployment  Kind = "Deployment"
	ReplicaSet  Kind = "ReplicaSet"
	StatefulSet Kind = "StatefulSet"
	DaemonSet   Kind = "DaemonSet"
	Job         Kind = "Job"
	CronJob     Kind = "CronJob"
	// Custom is a resource of db.example.com/v1 that owns its pods directly. Their names are stable, and its operator creates a
	// successor only when the old pod is gone.
	Custom Kind = "Database"
	// BarePod has no controller.
	BarePod Kind = "Pod"
)

// Workload describes an application. Its pods have one container, main, and the label app with the workload's name.
type Workload struct {
	Kind      Kind   // default Deployment
	Namespace string // default shop
	Name      string
	Replicas  int // default 1; a DaemonSet and a CronJob ignore it

	MilliCPU     int64             // that a pod requests; default 100
	NodeSelector map[string]string // default none
	OnePerNode   bool              // required anti-affinity by hostname
	ToleratesAll bool              // every taint, and so a cordon too
	// OnControlPlane makes it a critical add-on that selects and tolerates the control plane, as kOps's controllers do.
	OnControlPlane bool
	SpreadByHost   bool              // a topology spread constraint by hostname, with maxSkew 1 and DoNotSchedule
	SpreadByZone   bool              // the same by zone, in place of that
	Annotations    map[string]string // of each pod; default none

	// VolumeZone is the zone of the PersistentVolume that each pod claims. Default: any zone.
	VolumeZone string
	// ReadWriteOnce gives the pods a claim that only one node can attach. The pods of a StatefulSet or Custom resource each have
	// such a claim if they have any. Those of other kinds share one, which is ReadWriteMany by default.
	ReadWriteOnce bool
	// LocalVolume gives the pods a claim whose PersistentVolume is on the node where it is first used.
	LocalVolume bool
	// HostPathData makes each pod write to the directory /srv/NAME of its node.
	HostPathData bool
	// UsesConfig makes each pod mount a ConfigMap, and take its environment from a Secret. Both have the workload's name.
	UsesConfig bool
	// FullQuota gives the namespace a ResourceQuota for as many pods as it has at [Start].
	FullQuota   bool
	PullsAlways bool // the image pull policy is Always; default IfNotPresent

	// DependsOn is the key of a workload that the readiness probe connects to. It fails while that one has no ready pod.
	DependsOn string
	// HasLeader makes only the pod that holds a lock ready. The others are standbys. It implies Parallel.
	HasLeader bool
	Parallel  bool // is the pod management policy of a StatefulSet; default OrderedReady
	// Hung is how many of the first pods run without ever becoming ready. Their successors are healthy. It implies Parallel.
	Hung int

	Pull     time.Duration // to pull the image on a node that lacks it; default 0
	Startup  time.Duration // from the container's start until it is ready; default 0
	Shutdown time.Duration // from a pod's deletion until it is gone; default 0
	NoProbe  bool          // without a readiness probe, a pod is Ready whenever its container runs
	Lag      time.Duration // until the controller reacts to a change; default 50 ms

	// Fault keeps pods from starting on the nodes that join after [Start]. Default none.
	Fault Fault
	// FaultEverywhere extends the fault to all nodes, and to the time before [Start].
	FaultEverywhere bool
	// FaultAttempts limits the fault to a pod's first attempts. Default 0: it lasts. [NeverReady] ignores it.
	FaultAttempts int
	// WorksFor is how long a pod with the fault [CrashLater] or [HangLater] works.
	WorksFor time.Duration
	// CrashesSlowly lets such a pod run for that long after each restart too. Default: three seconds.
	CrashesSlowly bool
	// CrashesEvery is how long a pod works on any node until it crashes, as with a memory leak. It is above the ten minutes after which
	// the kubelet forgets a crash. Default: forever.
	CrashesEvery time.Duration

	Recreate bool // is the strategy of a Deployment; default RollingUpdate
	// ServiceSelectsHash makes the Service of a Deployment select by pod-template-hash too.
	ServiceSelectsHash bool
	// MaxSurge and MaxUnavailable are those of a Deployment, in pods. If both are 0, both are 25 %. A StatefulSet shows its
	// MaxUnavailable in the API, but its own rollout ignores it.
	MaxSurge, MaxUnavailable int
	// RolloutEvery is the time between two new images of a Deployment or StatefulSet. Default never.
	RolloutEvery time.Duration
	Autoscaler   *Autoscaler // default none
	Budget       *Budget     // default none

	RunFor time.Duration // until a pod of a Job or CronJob has succeeded
	Every  time.Duration // between two Jobs of a CronJob; required there
	// BackoffLimit is how many pods of a Job may fail or be deleted before the Job fails. Default 6.
	BackoffLimit *int

	HidesReplicas bool // a Custom resource has no spec.replicas
	HasScale      bool // a Custom resource has the subresource scale
}

// Key returns NAMESPACE/NAME, by which a [Cluster] knows the workload.
func (w Workload) Key() string { return cmp.Or(w.Namespace, "shop") + "/" + w.Name }

// Autoscaler sets a workload's replicas to a random number from Min to Max, again and again.
type Autoscaler struct {
	Min, Max int
	Every    time.Duration
}

// Budget is a PodDisruptionBudget with the workload's name. MinAvailable counts if it is not 0.
type Budget struct{ MinAvailable, MaxUnavailable int }

// Fault is a reason why a pod does not start.
type Fault string

// The faults. A NodeSelector or a VolumeZone that no new node has are two more reasons.
const (
	// ImageNotFound removes the image from its registry. It also hits an old node that has never pulled the image.
	ImageNotFound Fault = "ImageNotFound"
	// Crash ends the container three seconds after each start.
	Crash Fault = "Crash"
	// CrashLater lets a pod become ready and work for [Workload.WorksFor]. From then on it is like [Crash].
	CrashLater Fault = "CrashLater"
	// HangLater makes a pod fail its readiness probe after that time. It has no liveness probe.
	HangLater            Fault = "HangLater"
	NeverReady           Fault = "NeverReady"
	SandboxFails         Fault = "FailedCreatePodSandBox"
	MountFails           Fault = "FailedMount"
	AttachFails          Fault = "FailedAttachVolume"
	CreateContainerError Fault = "CreateContainerError"
	RunContainerError    Fault = "RunContainerError"
	// CreationDenied makes a webhook deny each pod after [Start], whatever its node would be.
	CreationDenied Fault = "FailedCreate"
	// ConfigMapDeleted and SecretDeleted delete that object at [Start], which hits every node. They imply [Workload.UsesConfig].
	ConfigMapDeleted Fault = "ConfigMapDeleted"
	SecretDeleted    Fault = "SecretDeleted"
)

// Cluster is a cluster's API with simulated workloads. It is safe for concurrent use, and an [http.RoundTripper].
type Cluster struct {
	server *kubetest.Server
	mux    *http.ServeMux

	mu     sync.Mutex // guards what follows; the server is never called under it
	now    time.Time  // of the simulation, which lags until the next call
	began  bool       // the time before Start is over
	agenda agenda
	random *rand.Rand
	serial int // of UIDs, resource versions and entries of the agenda

	workloads     []*workload
	dependents    map[string][]*workload // by the key of their dependency
	podQuotas     map[string]int         // by namespace
	nodes         []*node                // that are registered, in the order of their arrival
	nodeByName    map[string]*node
	pods          []*pod // sorted by key
	unschedulable []*pod
	events        []*corev1.Event
	eventByKey    map[eventKey]*corev1.Event
	pulls         *pullLimits // nil without a limit

	forbids      func(Request) bool
	terminations []Termination
	breaches     []Breach
	absentUntil  time.Time // see [Cluster.ExcuseAbsence]
}

// age is how long the workloads have been running at [Start].
const age = time.Hour

// Start returns a cluster in which the workloads were created an hour ago, on the nodes that the server has now. These are the old
// nodes. The seed decides names, ties of the scheduler, and what autoscalers do.
func Start(server *kubetest.Server, seed uint64, workloads ...Workload) *Cluster {
	c := &Cluster{
		server: server, now: time.Now().Add(-age), random: rand.New(rand.NewPCG(seed, 100)),
		nodeByName: map[string]*node{}, eventByKey: map[eventKey]*corev1.Event{},
		dependents: map[string][]*workload{}, podQuotas: map[string]int{},
	}
	c.mux = c.routes()
	server.WatchNodes(c.observeNode)

	c.mu.Lock()
	defer c.mu.Unlock()

	for _, w := range workloads {
		c.addWorkload(w)
	}
	c.advance()

	c.began = true
	for _, w := range c.workloads {
		w.record.ReadyAtStart = w.record.Ready
		w.record.LeastReady = w.record.Ready
		w.record.MostPods = len(w.activePods(nil))
		w.record.LongestDown, w.downSince, w.outages = 0, time.Time{}, nil

		if w.FullQuota {
			c.podQuotas[w.Namespace] = c.countForQuota(w.Namespace)
		}
	}

	return c
}

// Add creates a workload now.
func (c *Cluster) Add(w Workload) {
	defer c.enter()()
	c.addWorkload(w)
}

// Scale sets the replicas of a workload.
func (c *Cluster) Scale(key string, replicas int) {
	defer c.enter()()
	c.scale(c.mustFind(key), replicas)
}

// Rollout gives a Deployment or StatefulSet a new image.
func (c *Cluster) Rollout(key string) {
	defer c.enter()()
	c.rollOut(c.mustFind(key))
}

// SetFault changes the fault of a workload, or ends it with "". Each pod notices that at its next attempt.
func (c *Cluster) SetFault(key string, fault Fault) {
	defer c.enter()()
	c.mustFind(key).setFault(fault)
}

// Delete deletes a workload's top object and its budget. The garbage collector then deletes the pods that have no owner left.
func (c *Cluster) Delete(key string) {
	defer c.enter()()

	w := c.mustFind(key)
	c.note(w, "deleted")
	w.deleted, w.Replicas, w.Budget = true, 0, nil
	w.settleAccount(c.now)
	c.queueClaim(w)
}

// DeleteBudget deletes the PodDisruptionBudget of a workload, if it has one.
func (c *Cluster) DeleteBudget(key string) {
	defer c.enter()()
	c.mustFind(key).Budget = nil
}

// Pods returns copies of a workload's pods.
func (c *Cluster) Pods(key string) []corev1.Pod {
	defer c.enter()()

	var copies []corev1.Pod
	for _, p := range c.mustFind(key).pods {
		copies = append(copies, *p.DeepCopy())
	}

	return copies
}

// enter locks the cluster and brings it up to the present. It returns the function that unlocks it.
func (c *Cluster) enter() (leave func()) {
	c.mu.Lock()
	c.advance()

	return c.mu.Unlock
}

func (c *Cluster) find(key string) *workload {
	for _, w := range c.workloads {
		if w.Key() == key {
			return w
		}
	}

	return nil
}

func (c *Cluster) mustFind(key string) *workload {
	w := c.find(key)
	if w == nil {
		panic("workloadtest: there is no workload " + key)
	}

	return w
}

func (c *Cluster) newUID() types.UID {
	c.serial++
	return types.UID(fmt.Sprintf("00000000-0000-4000-8000-%012x", c.serial))
}

// randomText returns the kind of text that ends a generated name (apimachinery:pkg/util/rand/rand.go).
func (c *Cluster) randomText(length int) string {
	const alphabet = "bcdfghjklmnpqrstvwxz2456789"

	text := make([]byte, length)
	for i := range text {
		text[i] = alphabet[c.random.IntN(len(alphabet))]
	}

	return string(text)
}

// advance does everything that is due, each thing at its own simulated time.
func (c *Cluster) advance() {
	present := time.Now()
	for len(c.agenda) > 0 && !c.agenda[0].at.After(present) {
		next := heap.Pop(&c.agenda).(entry)
		c.now = next.at
		next.do()
	}

	c.now = present
}

func (c *Cluster) after(delay time.Duration, do func()) {
	c.serial++
	heap.Push(&c.agenda, entry{at: c.now.Add(delay), serial: c.serial, do: do})
}

// every calls do periodically, the first time at a random moment of the first period.
func (c *Cluster) every(period time.Duration, do func()) {
	var repeat func()
	repeat = func() {
		do()
		c.after(period, repeat)
	}

	c.after(time.Duration(c.random.Int64N(int64(period))), repeat)
}

// agenda is a heap of what is going to happen.
type agenda []entry

type entry struct {
	at     time.Time
	serial int
	do     func()
}

func (a agenda) Len() int      { return len(a) }
func (a agenda) Swap(i, j int) { a[i], a[j] = a[j], a[i] }
func (a *agenda) Push(e any)   { *a = append(*a, e.(entry)) }

func (a agenda) Less(i, j int) bool {
	if a[i].at.Equal(a[j].at) {
		return a[i].serial < a[j].serial
	}

	return a[i].at.Before(a[j].at)
}

func (a *agenda) Pop() any {
	last := (*a)[len(*a)-1]
	*a = (*a)[:len(*a)-1]

	return last
}

// backOff returns the delay after a number of failures, which doubles from first up to longest.
func backOff(failures int, first, longest time.Duration) time.Duration {
	return min(first<<min(failures-1, 20), longest)
}
