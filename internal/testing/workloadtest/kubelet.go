package workloadtest

import (
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// suffers reports whether a fault hits a pod now.
func (c *Cluster) suffers(p *pod, fault Fault) bool {
	w := p.imageOf
	if w == nil {
		return false
	}

	hasPassed := w.FaultAttempts > 0 && p.failures >= w.FaultAttempts
	if w.Fault != fault || hasPassed {
		return false
	}

	return w.FaultEverywhere || p.node.isNew || fault == ImageNotFound && c.began
}

func (c *Cluster) admit(p *pod) {
	p.Status.StartTime = new(metav1.NewTime(c.now))
	for _, container := range p.Spec.Containers {
		p.Status.ContainerStatuses = append(p.Status.ContainerStatuses, corev1.ContainerStatus{Name: container.Name, Image: container.Image})
	}
	c.setCondition(p, corev1.PodInitialized, true, "", "")
	c.setWaiting(p, "ContainerCreating", "")

	c.prepare(p)
}

// prepare sets up a pod's volumes and its sandbox. Their failures show only in events
// (pkg/volume/util/operationexecutor/operation_generator.go, pkg/kubelet/kuberuntime/kuberuntime_manager.go).
func (c *Cluster) prepare(p *pod) {
	if !c.attach(p) {
		return
	}

	// pkg/util/goroutinemap/exponentialbackoff/exponential_backoff.go
	delay := backOff(p.failures+1, 500*time.Millisecond, 2*time.Minute+2*time.Second)

	missing := c.missingVolume(p)
	reason, message := MountFails, ""
	switch {
	case c.suffers(p, AttachFails) && p.claimName() != "":
		reason = AttachFails
		message = `AttachVolume.Attach failed for volume "data" : rpc error: code = Internal desc = Could not attach volume: UnauthorizedOperation`
	case missing != "":
		message = missing
	case c.suffers(p, MountFails) && p.hasHostPath():
		message = `MountVolume.SetUp failed for volume "certs" : hostPath type check failed: /etc/company/certs is not a directory`
	case c.suffers(p, SandboxFails):
		message = `Failed to create pod sandbox: rpc error: code = Unknown desc = failed to setup network for sandbox: failed to assign an IP address to container`
		reason, delay = SandboxFails, resync
	default:
		c.pull(p)
		return
	}

	p.failures++
	c.warn(p.reference(), string(reason), message)
	c.whileAlive(p, delay, func() { c.prepare(p) })
}

// pull gets the image unless the node has it. With the policy Always it asks the registry even then, and does not fall back on the
// node's copy (pkg/kubelet/images/image_manager.go).
func (c *Cluster) pull(p *pod) {
	image := p.image()
	isInRegistry := !c.suffers(p, ImageNotFound)
	pullsAlways := p.Spec.Containers[0].ImagePullPolicy == corev1.PullAlways
	if p.node.images[image] && !pullsAlways {
		c.startContainer(p)
		return
	}

	switch refusal := c.refusePull(p); {
	case refusal != "":
		c.failPull(p, refusal)
	case !isInRegistry:
		p.failures++
		c.failPull(p, fmt.Sprintf("rpc error: code = NotFound desc = failed to pull and unpack image %[1]q: failed to resolve reference %[1]q: %[1]s: not found", image))
	case p.node.images[image]:
		c.startContainer(p)
	default:
		c.whileAlive(p, p.workload.Pull, func() {
			p.node.images[image] = true
			c.startContainer(p)
		})
	}
}

// startContainer creates and starts the container (pkg/kubelet/kuberuntime/kuberuntime_container.go).
func (c *Cluster) startContainer(p *pod) {
	reason, failure := "CreateContainerConfigError", c.missingEnvironment(p)
	if failure == "" && c.suffers(p, CreateContainerError) {
		reason, failure = "CreateContainerError", "failed to generate container spec: failed to generate apparmor spec opts: apparmor profile not found company-default"
	}

	if failure != "" {
		p.failures++
		c.setWaiting(p, reason, failure)
		c.warn(p.reference(), "Failed", "Error: "+failure)
		c.whileAlive(p, resync, func() { c.startContainer(p) })

		return
	}

	p.Status.Phase = corev1.PodRunning
	p.container().ImageID = p.imageID()
	if p.container().LastTerminationState.Terminated != nil {
		p.container().RestartCount++
	}

	// The images have no program but their entry point.
	command := p.Spec.Containers[0].Command
	switch {
	case c.suffers(p, RunContainerError):
		c.failToStart(p, "error setting cgroup config: no such file or directory")
	case len(command) > 0:
		c.failToStart(p, fmt.Sprintf("runc create failed: unable to start container process: exec: %[1]q: stat %[1]s: no such file or directory", command[0]))
	default:
		c.runContainer(p)
	}
}

// failToStart reports a container that the runtime could not start (containerd:internal/cri/server/container_start.go). With the
// restart policy Never, its pod has failed (getPhase in pkg/kubelet/kubelet_pods.go).
func (c *Cluster) failToStart(p *pod, why string) {
	failure := "failed to create containerd task: OCI runtime create failed: " + why
	exit := corev1.ContainerStateTerminated{ExitCode: 128, Reason: "StartError", Message: failure, FinishedAt: metav1.NewTime(c.now)}
	c.warn(p.reference(), "Failed", "Error: "+failure)

	if p.Spec.RestartPolicy == corev1.RestartPolicyNever {
		c.finish(p, corev1.PodFailed, exit)
		return
	}

	c.setWaiting(p, "RunContainerError", failure)
	c.restart(p, exit)
}

func (c *Cluster) runContainer(p *pod) {
	w, started := p.workload, metav1.NewTime(c.now)
	c.setContainer(p, corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: started}}, w.NoProbe)

	hasCrashed := p.container().RestartCount > 0
	if c.suffers(p, Crash) || c.suffers(p, CrashLater) && hasCrashed {
		runsFor := crashAfter
		if p.imageOf.CrashesSlowly {
			runsFor = p.imageOf.WorksFor
		}
		c.whileAlive(p, runsFor, func() { c.crash(p, started) })

		return
	}

	if w.NoProbe {
		c.finishStarting(p)
	} else {
		c.probe(p, c.now.Add(w.Startup))
	}

	if w.Kind == Job || w.Kind == CronJob {
		c.whileAlive(p, w.RunFor, func() {
			c.finish(p, corev1.PodSucceeded, corev1.ContainerStateTerminated{Reason: "Completed", StartedAt: started, FinishedAt: metav1.NewTime(c.now)})
		})
	}
}

func (c *Cluster) crash(p *pod, started metav1.Time) {
	c.note(p.workload, p.Name+" crashes")
	p.noteCrash(c.now)
	p.hasStarted = false
	p.setWorks(false, c.now)

	exit := corev1.ContainerStateTerminated{ExitCode: 1, Reason: "Error", StartedAt: started, FinishedAt: metav1.NewTime(c.now)}
	c.setContainer(p, corev1.ContainerState{Terminated: &exit}, false)
	c.restart(p, exit)
}

// restart starts a container again: the first time at once, and then after a back-off (doBackOff in kuberuntime_manager.go).
func (c *Cluster) restart(p *pod, exit corev1.ContainerStateTerminated) {
	p.failures++

	c.whileAlive(p, time.Second, func() {
		p.container().LastTerminationState = corev1.ContainerState{Terminated: &exit}
		if p.failures == 1 {
			c.pull(p)
			return
		}

		delay := backOff(p.failures-1, firstBackOff, longestBackOff)
		subject := fmt.Sprintf("%s_%s(%s)", p.Name, p.Namespace, p.UID)
		c.setWaiting(p, "CrashLoopBackOff", fmt.Sprintf("back-off %s restarting failed container=%s pod=%s", delay, containerName, subject))
		c.warn(p.reference(), "BackOff", fmt.Sprintf("Back-off restarting failed container %s in pod %s", containerName, subject))
		c.whileAlive(p, delay, func() { c.pull(p) })
	})
}

// finish ends a pod for good, which frees its share of the node.
func (c *Cluster) finish(p *pod, phase corev1.PodPhase, exit corev1.ContainerStateTerminated) {
	if p.hasFinished() {
		return
	}

	p.Status.Phase, p.hasStarted = phase, false
	c.setContainer(p, corev1.ContainerState{Terminated: &exit}, false)
	p.setWorks(false, c.now)

	c.countForJob(p)
	p.reserve(-1)
	c.retryUnschedulable()
}

// deletePod begins a graceful deletion. A pod without a node, or one that has finished, is gone at once (CheckGracefulDelete in
// pkg/registry/core/pod/strategy.go). Any other stays as it is, even Ready, until its container has stopped.
func (c *Cluster) deletePod(p *pod) {
	if p.node == nil || p.hasFinished() {
		c.removePod(p)
		return
	}
	if p.DeletionTimestamp != nil {
		return
	}

	c.note(p.workload, p.Name+" terminates on "+p.node.name)
	c.countForJob(p)
	grace := *p.Spec.TerminationGracePeriodSeconds
	p.DeletionGracePeriodSeconds = &grace
	p.DeletionTimestamp = new(metav1.NewTime(c.now.Add(time.Duration(grace) * time.Second)))
	p.setWorks(false, c.now)
	c.touch(p)

	if p.workload.spreadKey() != "" {
		c.retryUnschedulable()
	}

	shutdown := time.Second
	if len(p.Status.ContainerStatuses) > 0 && p.container().State.Running != nil {
		shutdown = p.workload.Shutdown
	}
	c.after(shutdown, func() {
		if !p.node.terminated {
			c.removePod(p)
		}
	})
}

func (c *Cluster) removePod(p *pod) {
	if p.gone {
		return
	}
	if p.DeletionTimestamp == nil && !p.hasFinished() {
		c.countForJob(p)
	}
	p.gone = true
	p.setWorks(false, c.now)

	at := c.searchPods(p.key)
	c.pods = slices.Delete(c.pods, at, at+1)
	p.workload.pods = without(p.workload.pods, p)
	c.queueSync(p.workload)

	if p.node == nil {
		return
	}

	p.node.pods = without(p.node.pods, p)
	if !p.hasFinished() {
		p.reserve(-1)
		c.retryUnschedulable()
	}
}
