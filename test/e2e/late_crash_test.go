//go:build linux

package e2e

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/testing/ptytest"
	"github.com/muster-dev/muster/test/e2e/vpc"
)

const (
	// lateCrash is the application of testdata/late-crash.yaml. On a new worker, it crashes lateCrashAfter each start.
	lateCrash      = "late-crash"
	lateCrashAfter = 30 * time.Second
	// maxTimeToPutBack is how long after its second crash the application has to be ready on an old worker.
	maxTimeToPutBack = time.Minute
)

// installLateCrash starts the application on the first of the old workers, which are the only ones on which it works.
func (d desk) installLateCrash(old []*vpc.Instance) {
	for _, node := range old {
		d.shell(node, "mkdir -p /etc/admitted; touch /etc/admitted/yes")
	}

	others := "--selector 'node-role.kubernetes.io/node,kubernetes.io/hostname!=" + d.hostnameOf(old[0]) + "'"
	d.paste("kubectl cordon " + others)
	d.deploy("testdata/late-crash.yaml")
	d.await(lateCrash, 2*time.Minute, func() error { return d.checkReadyPods(map[string]int{lateCrash: 1}) })
	d.paste("kubectl uncordon " + others)
}

func (c *cluster) hostnameOf(i *vpc.Instance) string {
	node, err := c.kube.CoreV1().Nodes().Get(c.Context(), i.ID, metav1.GetOptions{})
	c.must(err)

	return node.Labels[corev1.LabelHostname]
}

// A crashWatch has the time of the application's second crash, and the first time after that at which it was ready on an old worker.
type crashWatch struct {
	mu                sync.Mutex
	secondCrash, back time.Time
}

// watchLateCrash looks at the application's pods until the scenario ends.
func (c *cluster) watchLateCrash(old []*vpc.Instance) *crashWatch {
	watch := &crashWatch{}

	c.background(func(ctx context.Context) error {
		for ; ctx.Err() == nil; time.Sleep(sampleInterval) {
			pods, err := c.listPods(ctx, "app="+lateCrash)
			if err != nil {
				continue // the node probes measure the API
			}

			for _, pod := range pods {
				isOnOldWorker := slices.ContainsFunc(old, func(i *vpc.Instance) bool { return i.ID == pod.Spec.NodeName })
				watch.note(pod, isOnOldWorker)
			}
		}
		return nil
	})

	return watch
}

// note takes the second crash from the second start, since Muster may delete the pod before a sample shows the crash.
func (w *crashWatch) note(pod corev1.Pod, isOnOldWorker bool) {
	w.mu.Lock()
	defer w.mu.Unlock()

	for _, container := range pod.Status.ContainerStatuses {
		runsSecondTime := container.RestartCount == 1 && container.State.Running != nil
		if runsSecondTime && !isOnOldWorker && w.secondCrash.IsZero() {
			w.secondCrash = container.State.Running.StartedAt.Add(lateCrashAfter)
		}
	}

	hasCrashedTwice := !w.secondCrash.IsZero() && time.Now().After(w.secondCrash)
	if hasCrashedTwice && isOnOldWorker && isReadyPod(pod) && w.back.IsZero() {
		w.back = time.Now()
	}
}

func (w *crashWatch) timeToPutBack() (time.Duration, error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	switch {
	case w.secondCrash.IsZero():
		return 0, errors.New("it has not been restarted on a new worker")
	case w.back.IsZero():
		return 0, errors.New("it is not ready on an old worker")
	}

	return w.back.Sub(w.secondCrash), nil
}

// expectLateCrashPutBack continues until Muster asks about the application, and checks when that was back on an old worker. It then
// fixes the application, and answers retry. The soak, or a Job that is still running, keeps an old worker until then.
func (d desk) expectLateCrashPutBack(term *ptytest.Session, watch *crashWatch) {
	for {
		line := term.Expect(anyQuestion + "|" + workloadQuestion)
		if strings.HasSuffix(line, "[retry/ignore/stop]") {
			break
		}
		d.agree(term, line)
	}

	screen := term.String()
	d.wantWords("the question", screen[max(0, strings.LastIndex(screen, "Stopped in step")):], "Go on without Deployment default/"+lateCrash)

	var took time.Duration
	d.await(lateCrash+" on an old worker", maxTimeToPutBack, func() (err error) {
		took, err = watch.timeToPutBack()
		return err
	})
	d.figure(lateCrash+".put-back", "%.0fs", took.Seconds())
	if took > maxTimeToPutBack {
		d.Errorf("%s was ready on an old worker %.0f s after its second crash, want at most %v", lateCrash, took.Seconds(), maxTimeToPutBack)
	}

	d.paste("kubectl set env deployment/" + lateCrash + " ADMITTED=yes")
	d.paste("kubectl rollout status deployment/" + lateCrash + " --timeout=3m")
	term.Type("retry\n")
}
