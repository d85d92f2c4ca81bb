//go:build kops && full

package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/muster-dev/muster/internal/fleet"
	"github.com/muster-dev/muster/internal/testing/apitest"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// Three labs migrate as an Indexed Job, in a namespace that admits only restricted pods.
func TestFleetAsAnIndexedJob(t *testing.T) {
	host := apitest.Start(t, "host", nil)
	apitest.Run(t, fixture.Env(t, "KUBE_CONTROLLER_MANAGER"), "--kubeconfig="+host.Admin, "--controllers=job-controller", "--leader-elect=false", "--secure-port=0")
	f := newLabFleet(t, 3, "--max-clusters=2")
	f.must("approve", "--plan=waves.yaml", "--wave=1,2")
	k := startKubelet(f, host)
	job := []string{"--via=kubernetes", "--image=muster-fleet", "--kubeconfig=" + host.Admin, "--job-context=host"}

	if code := f.reconcile(t.Context(), append(job, "--service-account=nobody")...); code != 1 {
		t.Errorf("exit code %d without a service account, want 1", code)
	}
	f.want(fleet.Idle, "www")

	// The Job outlives the command that made it, and the next one follows it.
	ctx, cancel := f.until(1)
	defer cancel()
	f.reconcile(ctx, job...)
	if code := f.reconcile(t.Context(), job...); code != 1 {
		t.Errorf("exit code %d with a failure, want 1", code)
	}
	f.want(fleet.Halted, "dfd")
	k.wantJob(batchv1.JobReasonPodFailurePolicy)

	os.Remove(f.file("broken"))
	if code := f.reconcile(t.Context(), append(job, "--retry")...); code != 0 {
		t.Errorf("exit code %d after the repair, want 0", code)
	}
	f.want(fleet.Done, "ddd")
	f.wantOrder()
	k.wantJob(batchv1.JobReasonCompletionsReached)
	pods, runs := k.killedPods.Load(), k.killedRuns.Load()
	if t.Logf("%d pods and %d runs in pods were killed, %d retries", pods, runs, f.retries); pods < 3 || pods+runs < 20 {
		t.Error("want 20 kills, a pod of each cluster among them")
	}
}

// kubelet runs the container of each pod as a process, and kills at random points: in each pod the run of its cluster, as
// often as a pod puts up with that, and then the first pod of each index. Kubernetes waits 10 s before it replaces one, and
// twice as long each time.
type kubelet struct {
	*labFleet
	api                    *coreclient.CoreV1Client
	killedPods, killedRuns atomic.Int32
	hadPod                 sync.Map // by index
	random                 *rand.Rand
}

const jobNamespace = "muster"

func startKubelet(f *labFleet, host *apitest.ControlPlane) *kubelet {
	config, err := clientcmd.BuildConfigFromFlags("", host.Admin)
	if err != nil {
		f.Fatal(err)
	}
	config.QPS = -1
	k, ctx := &kubelet{labFleet: f, api: coreclient.NewForConfigOrDie(config), random: fixture.Rand()}, f.Context()
	meta := metav1.ObjectMeta{Name: jobNamespace, Labels: map[string]string{"pod-security.kubernetes.io/enforce": "restricted"}}
	_, noNamespace := k.api.Namespaces().Create(ctx, &corev1.Namespace{ObjectMeta: meta}, metav1.CreateOptions{})
	_, err = k.api.ServiceAccounts(jobNamespace).Create(ctx, &corev1.ServiceAccount{Name: "muster"}, metav1.CreateOptions{})
	if err := errors.Join(noNamespace, err); err != nil {
		f.Fatal(err)
	}
	var running sync.WaitGroup
	f.Cleanup(running.Wait)
	running.Go(func() {
		for seen := map[types.UID]context.CancelFunc{}; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
			pods, err := k.api.Pods(jobNamespace).List(ctx, metav1.ListOptions{})
			if err != nil {
				continue
			}
			for _, pod := range pods.Items {
				if seen[pod.UID] == nil {
					alive, kill := context.WithCancel(ctx)
					seen[pod.UID] = kill
					running.Go(func() { k.runPod(alive, pod) })
				}
				if pod.DeletionTimestamp != nil {
					seen[pod.UID]()
				}
			}
		}
	})
	return k
}

// harass does the killing in the pod of an index, until ctx ends.
func (k *kubelet) harass(ctx context.Context, index int, pod *os.Process) {
	onwards := func() bool {
		for point := len(entries(k.labs[index])) + 1 + k.random.IntN(12); ctx.Err() == nil && len(entries(k.labs[index])) < point; {
			time.Sleep(20 * time.Millisecond)
		}
		return ctx.Err() == nil
	}
	for killed := 0; killed < 3 && onwards(); {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pod.Pid))
		for _, file := range threads {
			children, _ := os.ReadFile(file)
			if run, err := strconv.Atoi(strings.TrimSpace(string(children))); err == nil && syscall.Kill(run, syscall.SIGKILL) == nil {
				killed++
				k.killedRuns.Add(1)
			}
		}
	}
	if _, had := k.hadPod.Swap(index, true); !had && onwards() && pod.Kill() == nil {
		k.killedPods.Add(1)
	}
}

func (k *kubelet) runPod(alive context.Context, pod corev1.Pod) {
	k.setStatus(pod, `{"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}`)
	cmd := k.container(alive, pod)
	var output bytes.Buffer
	cmd.Stdout, cmd.Stderr = &output, &output
	index, err := strconv.Atoi(pod.Annotations[batchv1.JobCompletionIndexAnnotation])
	if err := errors.Join(err, cmd.Start()); err != nil {
		k.Logf("pod %s, which may have been deleted: %v", pod.Name, err)
		return
	}
	running, ended := context.WithCancel(context.Background())
	go func() { cmd.Wait(); ended() }()
	k.harass(running, index, cmd.Process)
	<-running.Done()
	out := output.Bytes()
	code, phase := cmd.ProcessState.ExitCode(), corev1.PodFailed
	switch code {
	case 0:
		phase = corev1.PodSucceeded
	case -1:
		code = 128 + 9
	}
	k.Logf("pod %s: exit code %d\n%s", pod.Name, code, out[max(0, len(out)-500):])
	k.setStatus(pod, fmt.Sprintf(`{"phase": %q, "conditions": null, "containerStatuses": [{"name": "muster", "state": {"terminated": {"exitCode": %d, "finishedAt": %q}}}]}`,
		phase, code, time.Now().Format(time.RFC3339)))
}

// container returns a pod's command with its environment alone, and a directory in the place of each ConfigMap. Variables
// are expanded as the comment of [corev1.Container.Args] says.
func (k *kubelet) container(alive context.Context, pod corev1.Pod) *exec.Cmd {
	c := pod.Spec.Containers[0]
	cmd, replace := exec.CommandContext(alive, binaryPath("muster")), []string{"$$", "$"}
	for _, e := range c.Env {
		if e.ValueFrom != nil { // metadata.labels['KEY'], which the controller adds
			e.Value = pod.Labels[strings.Split(e.ValueFrom.FieldRef.FieldPath, "'")[1]]
		}
		cmd.Env, replace = append(cmd.Env, e.Name+"="+e.Value), append(replace, "$("+e.Name+")", e.Value)
	}
	for i, v := range pod.Spec.Volumes {
		if v.ConfigMap == nil {
			continue
		}
		dir := k.file(pod.Name)
		files, err := k.api.ConfigMaps(jobNamespace).Get(context.WithoutCancel(alive), v.ConfigMap.Name, metav1.GetOptions{})
		for name, data := range files.BinaryData {
			err = errors.Join(err, os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, name), data, 0o400))
		}
		if err != nil {
			k.Error(err)
		}
		replace = append(replace, c.VolumeMounts[i].MountPath, dir)
	}
	for _, arg := range c.Args {
		cmd.Args = append(cmd.Args, strings.NewReplacer(replace...).Replace(arg))
	}
	return cmd
}

func (k *kubelet) setStatus(pod corev1.Pod, status string) {
	_, err := k.api.Pods(jobNamespace).Patch(k.Context(), pod.Name, types.MergePatchType, []byte(`{"status": `+status+`}`), metav1.PatchOptions{}, "status")
	if err != nil {
		k.Logf("status of pod %s, which may have been deleted: %v", pod.Name, err)
	}
}

// wantJob checks why the Job has ended.
func (k *kubelet) wantJob(reason string) {
	k.Helper()
	var jobs batchv1.JobList
	err := k.api.RESTClient().Get().AbsPath("/apis/batch/v1/jobs").Do(k.Context()).Into(&jobs)
	if err != nil || len(jobs.Items) != 1 {
		k.Fatalf("%d jobs, %v", len(jobs.Items), err)
	}
	if is := jobs.Items[0].Status.Conditions; len(is) == 0 || is[len(is)-1].Reason != reason {
		k.Errorf("the job is %+v, want %s", is, reason)
	}
}
