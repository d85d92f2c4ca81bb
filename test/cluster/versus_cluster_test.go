package cluster

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	scalingtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// workerGroup is the one instance group of workers in the sample.
const workerGroup = "nodes-us-east-1a"

// versus is a cluster in the middle of a migration: the workers' launch template is updated, and no worker is replaced yet.
// From there both kops rolling-update and muster reconcile can replace the workers, any number of times.
type versus struct {
	*scene
	*startingPoint
	site     *site
	scaling  *autoscaling.Client
	machines *machines // since the last reset
}

// startingPoint is what [versus.reset] restores.
type startingPoint struct {
	root *testing.T // which owns the cluster
	// nodes runs the fake nodes. They read a copy of the state store, since that is most of the emulator's work otherwise.
	nodes      *scene
	workers    int
	oldVersion string // of the workers' launch template
	afterRoll  int    // the number of the step that follows the replacement of the workers
}

func newVersus(t *testing.T, workers, maxSurge int) *versus {
	t.Helper()
	s := &realScene{scene: loadScene(t, "gossip-1.35")}
	s.realKops()
	s.standWith(func() kopstest.Environment { return &machines{site: s.site, kube: s.kube.Client} })
	v := &versus{
		scene: s.scene, site: s.site, scaling: autoscaling.NewFromConfig(s.awsConfig()),
		startingPoint: &startingPoint{root: t, workers: workers, oldVersion: s.group(workerGroup).Template.Version},
	}
	v.addCNI()
	v.do(0, "edit", "instancegroup", workerGroup, "--yes", "--set", fmt.Sprint("spec.minSize=", workers), "--set", fmt.Sprint("spec.maxSize=", workers),
		"--set", fmt.Sprint("spec.rollingUpdate.maxSurge=", maxSurge))
	v.updateGroup("$Latest")
	v.migrateUntilCanary()

	v.nodes = v.in(t).scene
	v.nodes.store = &mem.Store{}
	for _, key := range v.keysBelow(v.name) {
		o, err := v.store.Get(v.Context(), key)
		v.must(err)
		v.nodes.put(key, o.Data)
	}
	return v
}

// in returns the cluster for use in a subtest.
func (v *versus) in(t *testing.T) *versus {
	sub, s := *v, *v.scene
	s.T, sub.scene = t, &s
	return &sub
}

func (v *versus) must(err error) {
	v.Helper()
	if err != nil {
		v.Fatal(err)
	}
}

// addCNI creates the DaemonSet that owns the CNI pods, so that a drain leaves them alone. No controller acts on it.
func (v *versus) addCNI() {
	_, err := v.kube.Client.AppsV1().DaemonSets(metav1.NamespaceSystem).Create(v.Context(), &appsv1.DaemonSet{
		ObjectMeta: metav1.ObjectMeta{Name: cniName},
		Spec: appsv1.DaemonSetSpec{
			Selector: &metav1.LabelSelector{MatchLabels: cniLabels},
			Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: cniLabels}, Spec: kubetest.RunningPod("", "", "", "", nil).Spec},
		},
	}, metav1.CreateOptions{})
	v.must(err)
}

// migrateUntilCanary carries out a plan until the canary is next. It passes no intervals, because the run would remember them.
func (v *versus) migrateUntilCanary() {
	v.do(0, "plan", "cluster", "--to", "none", "-o", "plan.yaml")
	data, err := os.ReadFile(filepath.Join(v.dir, "plan.yaml"))
	v.must(err)
	f, err := plan.Read(v.Context(), "plan.yaml", data, v.name)
	v.must(err)
	v.afterRoll = f.Steps[slices.IndexFunc(f.Steps, func(s plan.Planned) bool { return s.ID == plan.StepRollWorkers })+1].Number

	// The run reads the pause after kops update. Stopping the process keeps it from getting there first.
	c := v.muster(nil, "reconcile", "cluster", "--plan", "plan.yaml", "--yes")
	if !c.waitOutput(kopsUpdateStarts) {
		v.Fatal("this machine is too slow for the availability check")
	}
	v.must(c.cmd.Process.Signal(syscall.SIGSTOP))
	v.do(0, "reconcile", "pause")
	v.must(c.cmd.Process.Signal(syscall.SIGCONT))
	if code := c.wait(); code != 3 {
		v.Fatalf("muster exits %d; want 3 at the pause", code)
	}
	v.do(0, "reconcile", "resume")
}

func (s *scene) keysBelow(prefix string) []string {
	s.Helper()
	keys, err := s.store.List(s.Context(), path.Clean(prefix))
	if err != nil {
		s.Fatal(err)
	}
	return keys
}

// updateGroup sets the size of the workers' Auto Scaling group, and the version of its launch template.
func (v *versus) updateGroup(version string) {
	g, size := v.group(workerGroup), new(int32(v.workers))
	_, err := v.scaling.UpdateAutoScalingGroup(v.Context(), &autoscaling.UpdateAutoScalingGroupInput{
		AutoScalingGroupName: &g.ID, MinSize: size, MaxSize: size, DesiredCapacity: size,
		LaunchTemplate: &scalingtypes.LaunchTemplateSpecification{LaunchTemplateId: &g.Template.ID, Version: &version},
	})
	v.must(err)
}

// reset undoes what a run did: it restores the workers and Muster's run, and has all nodes register again. From then on ms
// boots the machines.
func (v *versus) reset(ms *machines) {
	v.Helper()
	ctx := v.Context()
	v.nodes.stopPlaying()

	v.restoreWorkers()
	core := v.kube.Client.CoreV1()
	v.must(core.Nodes().DeleteCollection(ctx, metav1.DeleteOptions{}, metav1.ListOptions{}))
	for _, namespace := range []string{metav1.NamespaceSystem, "shop"} {
		v.must(core.Pods(namespace).DeleteCollection(ctx, *metav1.NewDeleteOptions(0), metav1.ListOptions{}))
	}

	v.restoreRun()

	ms.site, ms.kube, v.machines = v.site, v.kube.Client, ms
	v.nodes.play(ms)
	v.booter = v.nodes.booter
	v.must(ms.settle(ctx))
}

// restoreWorkers launches all workers from the old launch template version again, unless their group is untouched.
func (v *versus) restoreWorkers() {
	workers := v.living(cluster.RoleNode)
	if len(workers) == v.workers && !slices.ContainsFunc(workers, func(i cloud.Instance) bool { return i.Detached || i.Version != v.oldVersion }) {
		return
	}
	v.updateGroup(v.oldVersion)
	_, err := v.site.ec2.TerminateInstances(v.Context(), &ec2.TerminateInstancesInput{InstanceIds: instances(v.observe().Cloud)[workerGroup]})
	v.must(err)
	v.updateGroup("$Latest")
}

// restoreRun restores Muster's objects in the state store. Journal entries are only ever added.
func (v *versus) restoreRun() {
	prefix := store.Paths(v.name).Muster()
	before := v.nodes.keysBelow(prefix)
	for _, key := range v.keysBelow(prefix) {
		if !slices.Contains(before, key) {
			v.must(v.store.Delete(v.Context(), key, store.Any))
		}
	}
	for _, key := range before {
		if !strings.Contains(key, "/journal/") {
			o, err := v.nodes.store.Get(v.Context(), key)
			v.must(err)
			v.put(key, o.Data)
		}
	}
}

// finishesRoll waits until a run of Muster has stopped, or has replaced the workers. In that case it kills the process,
// because reset cannot undo the later steps.
func (v *versus) finishesRoll(c *command) bool {
	v.Helper()
	defer c.wait()
	next := regexp.MustCompile(fmt.Sprintf(`(?m)^step +%d/`, v.afterRoll))
	for deadline := time.After(commandTimeout); !next.MatchString(c.output()); {
		select {
		case <-time.After(20 * time.Millisecond):
		case <-c.ended:
			return false
		case <-deadline:
			_ = c.cmd.Process.Kill() // it may just have ended
			return false
		}
	}
	v.must(c.cmd.Process.Kill())
	return true
}

// replaceWorkers runs Muster until it has replaced the workers.
func (v *versus) replaceWorkers(env []string, args ...string) {
	v.Helper()
	if !v.finishesRoll(v.muster(env, args...)) {
		v.Fatal("Muster did not replace the workers")
	}
}

// damage counts the registered nodes that a run has touched. A node that lost its workload pod counts as drained.
type damage struct{ drained, terminated int }

func (v *versus) damage() (d damage) {
	v.Helper()
	v.must(v.machines.settle(v.Context()))
	pods, err := v.kube.Client.CoreV1().Pods("shop").List(v.Context(), metav1.ListOptions{})
	v.must(err)
	for _, m := range v.machines.list() {
		if m.registered.IsZero() {
			continue
		}
		if !m.terminated.IsZero() {
			d.terminated++
		}
		if m.kind != controlPlaneNodes && !slices.ContainsFunc(pods.Items, func(p corev1.Pod) bool { return p.Spec.NodeName == m.ID }) {
			d.drained++
		}
	}
	return d
}

func (v *versus) wantAllWorkersReplacedOnce() {
	v.Helper()
	if got, want := v.damage(), (damage{v.workers, v.workers}); got != want {
		v.Errorf("got %+v; want %+v", got, want)
	}
	for _, m := range v.machines.list() {
		if m.terminated.IsZero() == (m.kind == oldWorkers) {
			v.Errorf("%s, launched from version %s: terminated is %t", m.ID, m.Version, !m.terminated.IsZero())
		}
	}
}

const (
	drainTimeout = "8s"
	// shortTime is Muster's --join-timeout where the test waits for it to expire, and ampleTime where it must not.
	shortTime = 12 * time.Second
	ampleTime = 2 * time.Minute
)
