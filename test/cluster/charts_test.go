//go:build kops && full

package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/muster-dev/muster/internal/cluster"
)

// A cluster with the workloads of public charts migrates. Muster asks about four of them, and its advice for each works.
func TestPublicChartsMigrateWithFourQuestions(t *testing.T) {
	c := newChartCluster(t)
	c.await("all workloads are ready", c.checkAllAreReady)
	before, ready := instances(c.observe().Cloud), c.countReadyPods()

	refusal := c.do(4, "migrate", "--dry-run")
	c.wantFindings(refusal, "MU710 consul/consul-consul-connect-injector", "MU710 db/pg1-primary",
		"MU763 longhorn-system/instancemanager/*", "MU765 jupyterhub/pod/jupyter-ada")
	flags := c.followAdviceOnCharts(strings.Join(strings.Fields(refusal), " "))
	c.await("the budgets allow what was edited", c.checkAllAreReady)

	plan := c.do(0, slices.Concat([]string{"migrate", "--dry-run"}, flags)...)
	c.wantFindings(plan)

	// Only the first command has the flags. Any stop would have the exit code 1.
	c.do(3, slices.Concat([]string{"migrate", "--yes", "--drain-timeout", "5m"}, flags, migrateQuickly)...)
	c.paste(0, c.do(0, "status"), "muster approve ")
	c.do(3, "migrate", "--yes")
	c.paste(0, c.do(0, "status"), "muster approve ")
	c.do(0, "migrate", "--yes")

	c.wantReplaced(before, cluster.RoleNode)
	c.wantReplaced(before, cluster.RoleControlPlane)
	for _, w := range c.workloads {
		if got, want := ready.fewestOf(w), w.fewestReady(); got < want {
			t.Errorf("%s had %d ready pods of %d, want at least %d", w, got, w.replicas, want)
		}
	}

	c.workloads = slices.DeleteFunc(slices.Clone(c.workloads), func(w chartWorkload) bool { return w.kind == "Pod" })
	c.await("all workloads but the notebook are back", c.checkAllAreReady)
}

// findingAboutPods matches a finding about a budget or a workload, up to the first object that it names.
var findingAboutPods = regexp.MustCompile(`(?m)^ +(MU7(?:1[09]|28|6\d))  ?[^/]*?([\w-]+/[\w/*?-]+)`)

// wantFindings expects exactly some findings about budgets and workloads, each as its ID and its subject.
func (c *chartCluster) wantFindings(screen string, want ...string) {
	c.Helper()

	var got []string
	for _, match := range findingAboutPods.FindAllStringSubmatch(screen, -1) {
		if !strings.Contains(match[0], "fix:") {
			got = append(got, match[1]+" "+match[2])
		}
	}

	if diff := cmp.Diff(want, got); diff != "" {
		c.Errorf("the findings (-want +got):\n%s", diff)
	}
}

// followAdviceOnCharts does what a screen says, whose lines have been joined. It returns the flags that the next command needs.
func (c *chartCluster) followAdviceOnCharts(screen string) (flags []string) {
	find := func(pattern string) string {
		match := regexp.MustCompile(pattern).FindStringSubmatch(screen)
		if match == nil {
			c.Fatalf("the advice lacks %s", pattern)
		}
		return match[1]
	}
	edit := func(command, from, to string) {
		c.typeLine(0, fmt.Sprintf(`KUBE_EDITOR="sed -i 's/%s/%s/'" %s`, from, to, command))
	}

	edit(find(`fix: relax the budget: (kubectl [^:]* -n consul edit [\w/-]+)`), "maxUnavailable: 0", "maxUnavailable: 1")
	edit(find(`set spec.enablePDB to false[^:]*: (kubectl [^:]* -n db edit \S+/pg1)`), "enablePDB: true", "enablePDB: false")
	c.await("the database's operator has lifted the budget", func() error {
		budget, err := c.kube.Client.PolicyV1().PodDisruptionBudgets("db").Get(c.Context(), "pg1-primary", metav1.GetOptions{})
		switch {
		case apierrors.IsNotFound(err):
			return nil
		case err == nil && budget.Status.DisruptionsAllowed == 0:
			return errors.New("it allows no eviction")
		}
		return err
	})

	subject := find(`replicas[^:]* accept this finding with the subject (\S+)`)
	entry := fmt.Sprintf("accept:\n- {id: MU763, subject: %s, reason: each volume has three replicas, until: 2999-12-31}\n", subject)
	c.must(os.WriteFile(filepath.Join(c.dir, "accept.yaml"), []byte(entry), 0o644))

	return []string{"--accept", "accept.yaml", find(`(--ignore-pod) 'WORKLOAD'`), find(`MU765 warns (\S+)`)}
}

// checkAllAreReady returns an error unless each workload has exactly its pods, and each budget has counted them.
func (c *chartCluster) checkAllAreReady() error {
	pods, err := c.kube.Client.CoreV1().Pods("").List(c.Context(), metav1.ListOptions{LabelSelector: workloadLabel})
	if err != nil {
		return err
	}

	count := map[string]int{}
	for _, p := range pods.Items {
		if !isServing(&p) {
			return fmt.Errorf("pod %s/%s is not ready: %v", p.Namespace, p.Name, p.Status.Conditions)
		}
		count[workloadOf(&p)]++
	}

	const nodesOfEachRole = 3
	for _, w := range c.workloads {
		want := w.replicas
		if want == 0 {
			want = nodesOfEachRole
		}
		if count[w.String()] != want {
			return fmt.Errorf("%s has %d pods, want %d", w, count[w.String()], want)
		}
	}

	budgets, err := c.kube.Client.PolicyV1().PodDisruptionBudgets("").List(c.Context(), metav1.ListOptions{})
	if err != nil {
		return err
	}
	for _, b := range budgets.Items {
		if s := b.Status; s.ObservedGeneration != b.Generation || s.CurrentHealthy == 0 || s.CurrentHealthy != s.ExpectedPods {
			return fmt.Errorf("budget %s/%s has the status %v", b.Namespace, b.Name, s)
		}
	}

	return nil
}

func workloadOf(p *corev1.Pod) string { return p.Namespace + "/" + p.Labels[workloadLabel] }

// readyPods has the pods of each workload that serve, and the lowest number to which they have fallen.
type readyPods struct {
	mu      sync.Mutex // guards the fields below
	serving map[string]map[types.UID]bool
	fewest  map[string]int
}

// countReadyPods follows every change of a pod from now on.
func (c *chartCluster) countReadyPods() *readyPods {
	r := &readyPods{serving: map[string]map[types.UID]bool{}, fewest: map[string]int{}}

	// The watch begins with an event for each pod that exists.
	changes, err := c.kube.Client.CoreV1().Pods("").Watch(c.Context(), metav1.ListOptions{LabelSelector: workloadLabel, TimeoutSeconds: new(int64(3 * 3600))})
	c.must(err)

	c.inBackground(func(ctx context.Context) {
		for change := range changes.ResultChan() {
			if p, isPod := change.Object.(*corev1.Pod); isPod {
				r.record(p, change.Type != watch.Deleted && isServing(p))
			}
		}
		if ctx.Err() == nil {
			c.Error("the watch of the pods has ended early")
		}
	})

	return r
}

func (r *readyPods) record(p *corev1.Pod, serves bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	name := workloadOf(p)
	if r.serving[name] == nil {
		r.serving[name] = map[types.UID]bool{}
	}

	pods := r.serving[name]
	switch {
	case serves:
		pods[p.UID] = true
	case pods[p.UID]:
		delete(pods, p.UID)
		if fewest, hasFallen := r.fewest[name]; !hasFallen || len(pods) < fewest {
			r.fewest[name] = len(pods)
		}
	}
}

// fewestOf returns 0 also for a workload that has lost no pod, since a migration stops every pod.
func (r *readyPods) fewestOf(w chartWorkload) int {
	r.mu.Lock()
	defer r.mu.Unlock()

	return r.fewest[w.String()]
}
