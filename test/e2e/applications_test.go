//go:build linux

package e2e

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/testing/ptytest"
)

// The applications of testdata/applications.yaml, by their label app.
const (
	retiredImage  = "retired-image"
	labeledByHand = "labeled-by-hand"
	noController  = "no-controller"
	healthy       = "healthy"
)

// deployments has the number of pods of those applications that are Deployments.
var deployments = map[string]int{retiredImage: 2, labeledByHand: 2, healthy: 2}

const (
	workloadQuestion = `\[retry/ignore/stop\]$`
	// exitStopped is muster's exit code for a run that has stopped.
	exitStopped = 1
	// maxPodAbsence is how long a pod whose image the registry refuses may be missing. Muster's deadlines are all longer.
	maxPodAbsence = 3 * time.Minute
)

// migrateOldApplications migrates a cluster with applications that run today, and cannot start on a new worker.
func migrateOldApplications(c *cluster) {
	laptop := c.newDesk("laptop")
	laptop.installOldApplications()
	samples := c.sampleApplications()

	var lastScreen string
	m := c.measure("migrate", func() {
		term := laptop.migrate()
		laptop.keepEachChange(term, "default/"+noController, "team=shop")

		laptop.expectStopAtRetiredImage(term)
		term.Type("retry\n")
		laptop.expectStopAtRetiredImage(term)
		term.Type("stop\n")
		term.WantExit(exitStopped)
		c.wantWords("the stop", afterLastAnswer(term), "--ignore-pod")
		c.wantApplicationsPutBack()

		laptop.paste("kubectl set image deployment/" + retiredImage + " web=registry.test/web:1.0")
		laptop.paste("kubectl rollout status deployment/" + retiredImage + " --timeout=3m")
		lastScreen = laptop.answerToTheEnd(laptop.migrate(), laptop.wantWorkloadsCompared)
	})
	c.wantUndisturbed(m, c.controlPlaneNodes, len(c.workerImages))
	c.wantApplicationsStayedUp(samples)

	givenUp := "went on without Pod default/" + noController
	c.wantWords("the last screen", lastScreen, givenUp)
	c.wantWords("the report", c.output(muster, "report", "cluster"), givenUp)
	c.must(c.checkReadyPods(deployments))
	c.wantMigrated()
}

func (d desk) installOldApplications() {
	for _, node := range d.running(worker) {
		d.shell(node, "ctr --namespace k8s.io images tag registry.test/node-probe:1.0 registry.test/retired:1.0")
		d.paste("kubectl label node " + node.ID + " team=shop")
	}
	d.deploy("testdata/applications.yaml")

	all := maps.Clone(deployments)
	all[noController] = 1
	d.await("the applications", 3*time.Minute, func() error { return d.checkReadyPods(all) })
}

// expectStopAtRetiredImage waits for the question about that application, and checks what it says and how it leaves the cluster.
func (d desk) expectStopAtRetiredImage(term *ptytest.Session) {
	d.logf("muster asks: %s", term.Expect(workloadQuestion))

	lines := term.Lines()
	screen := strings.Join(lines[max(0, len(lines)-ptytest.Rows):], "\n")
	d.wantWords("the question", screen, "Deployment default/"+retiredImage, "registry.test/retired:1.0", "not found")
	d.wantApplicationsPutBack()
}

// wantApplicationsPutBack checks that each Deployment has all its pods, and that every worker takes new ones.
func (c *cluster) wantApplicationsPutBack() {
	c.Helper()
	if err := c.checkReadyPods(deployments); err != nil {
		c.Errorf("the run has stopped, but: %v", err)
	}

	nodes, err := c.kube.CoreV1().Nodes().List(c.Context(), metav1.ListOptions{LabelSelector: "node-role.kubernetes.io/node"})
	c.must(err)
	if len(nodes.Items) < len(c.workerImages) {
		c.Errorf("the run has stopped with %d workers", len(nodes.Items))
	}
	for _, node := range nodes.Items {
		if node.Spec.Unschedulable || len(node.Spec.Taints) > 0 {
			c.Errorf("the run has stopped, but %s is left with unschedulable=%t and the taints %v", node.Name, node.Spec.Unschedulable, node.Spec.Taints)
		}
	}
}

var workloadsAsBefore = regexp.MustCompile(`\d+ workloads .*as before`)

// wantWorkloadsCompared checks that an approval counts the workloads, and does not leave that to the operator.
func (d desk) wantWorkloadsCompared(screen string) {
	text := unfold(screen)
	if !workloadsAsBefore.MatchString(text) || strings.Contains(text, "your workloads are healthy") {
		d.Errorf("the approval does not say how many workloads are as before:\n%s", screen)
	}
	d.validateIfAsked(screen)
}

// countReadyPods returns how many pods of each application in the default namespace are ready, and not being deleted.
func (c *cluster) countReadyPods(ctx context.Context) (map[string]int, error) {
	pods, err := c.kube.CoreV1().Pods(metav1.NamespaceDefault).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}

	ready := map[string]int{}
	for _, pod := range pods.Items {
		for _, condition := range pod.Status.Conditions {
			isReady := condition.Type == corev1.PodReady && condition.Status == corev1.ConditionTrue
			if isReady && pod.DeletionTimestamp == nil {
				ready[pod.Labels["app"]]++
			}
		}
	}

	return ready, nil
}

// checkReadyPods returns an error unless some applications have these numbers of ready pods.
func (c *cluster) checkReadyPods(want map[string]int) error {
	ready, err := c.countReadyPods(c.Context())
	if err != nil {
		return err
	}

	var errs []error
	for _, app := range slices.Sorted(maps.Keys(want)) {
		if ready[app] != want[app] {
			errs = append(errs, fmt.Errorf("%s has %d of %d pods", app, ready[app], want[app]))
		}
	}

	return errors.Join(errs...)
}

// A podSample has the ready pods of each application at one time.
type podSample struct {
	at    time.Time
	ready map[string]int
}

// sampleApplications counts the ready pods four times a second, until the scenario ends. It returns a function for the samples so far.
func (c *cluster) sampleApplications() func() []podSample {
	var mu sync.Mutex
	var samples []podSample

	c.background(func(ctx context.Context) error {
		for ; ctx.Err() == nil; time.Sleep(250 * time.Millisecond) {
			ready, err := c.countReadyPods(ctx)
			if err != nil {
				continue // the node probes measure the API
			}

			mu.Lock()
			samples = append(samples, podSample{time.Now(), ready})
			mu.Unlock()
		}
		return nil
	})

	return func() []podSample {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(samples)
	}
}

// wantApplicationsStayedUp checks that no Deployment was ever without a ready pod, or lacked one for long.
func (c *cluster) wantApplicationsStayedUp(sampled func() []podSample) {
	samples := sampled()
	c.figure("pod-samples", "%d", len(samples))
	if len(samples) == 0 {
		c.Fatal("the applications were not sampled")
	}

	for _, app := range slices.Sorted(maps.Keys(deployments)) {
		fewest, complete := samples[0], samples[0]
		var longestAbsence time.Duration
		for _, s := range samples {
			if s.ready[app] < fewest.ready[app] {
				fewest = s
			}
			if s.ready[app] >= deployments[app] {
				complete = s
			}
			longestAbsence = max(longestAbsence, s.at.Sub(complete.at))
		}

		c.figure(app+".fewest-pods", "%d/%d", fewest.ready[app], deployments[app])
		c.figure(app+".longest-absence", "%.0fs", longestAbsence.Seconds())
		if fewest.ready[app] == 0 {
			c.Errorf("%s had no ready pod at %s", app, c.clock(fewest.at))
		}
		if longestAbsence > maxPodAbsence {
			c.Errorf("%s lacked a pod for %.0f s, want at most %v", app, longestAbsence.Seconds(), maxPodAbsence)
		}
	}
}

// afterLastAnswer returns what a terminal shows below its last question about a workload.
func afterLastAnswer(term *ptytest.Session) string {
	screen := term.String()
	return screen[strings.LastIndex(screen, "/stop]"):]
}
