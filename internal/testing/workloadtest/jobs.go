package workloadtest

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func (w *workload) backoffLimit() int {
	if w.BackoffLimit == nil {
		return 6 // pkg/apis/batch/v1/defaults.go
	}

	return *w.BackoffLimit
}

func (w *workload) hasFailed(job *object) bool { return job.failed > w.backoffLimit() }

// syncJob keeps the pods of a Job, and deletes them once it has failed (pkg/controller/job/job_controller.go).
func (c *Cluster) syncJob(w *workload, job *object) {
	if !w.hasFailed(job) {
		c.syncReplicas(w, job)
		return
	}

	for _, p := range w.activePods(job) {
		c.deletePod(p)
	}
}

// countForJob counts a pod that has finished or is being deleted. The latter counts as failed (isPodFailed in job_controller.go).
func (c *Cluster) countForJob(p *pod) {
	w, job := p.workload, p.owner
	if job == nil || job.kind != Job || !job.endedAt.IsZero() || w.deleted {
		return
	}

	if p.Status.Phase == corev1.PodSucceeded {
		job.succeeded++
		w.record.Succeeded++
	} else {
		job.failed++
	}

	switch {
	case w.hasFailed(job):
		c.note(w, job.name+" has failed")
		job.endedAt, w.record.JobFailed = c.now, true
	case job.succeeded >= job.replicas:
		job.endedAt, w.top.endedAt = c.now, c.now
	}
}

// startJob starts the next Job of a CronJob, which is named after its minute, and keeps three that have ended
// (pkg/controller/cronjob/cronjob_controllerv2.go).
func (c *Cluster) startJob(w *workload) {
	job := c.newObject(Job, fmt.Sprintf("%s-%d", w.Name, c.now.Unix()/60), w.top)
	job.replicas = 1
	w.children = append(w.children, job)
	c.queueSync(w)

	const historyLimit = 3
	oldest := w.children[0]
	if len(w.children) <= historyLimit+1 || oldest.endedAt.IsZero() {
		return
	}

	w.children = w.children[1:]
	for _, p := range slices.Clone(w.pods) {
		if p.owner == oldest {
			c.deletePod(p)
		}
	}
}

func (w *workload) jobSpec(pods int, template corev1.PodTemplateSpec) jsonObject {
	return jsonObject{"parallelism": pods, "completions": pods, "backoffLimit": w.backoffLimit(), "template": template}
}

func (w *workload) jobStatus(job *object) jsonObject {
	pods, ended := w.activePods(job), metav1.NewTime(job.endedAt)
	status := jsonObject{
		"startTime": metav1.NewTime(job.created), "active": len(pods), "ready": countReady(pods), "succeeded": job.succeeded, "failed": job.failed,
	}

	switch {
	case w.hasFailed(job):
		status["conditions"] = []jsonObject{{
			"type": "Failed", "status": "True", "reason": "BackoffLimitExceeded", "message": "Job has reached the specified backoff limit", "lastTransitionTime": ended,
		}}
	case job.succeeded >= job.replicas:
		status["conditions"] = []jsonObject{{"type": "Complete", "status": "True", "lastTransitionTime": ended}}
		status["completionTime"] = ended
	}

	return status
}

func (w *workload) cronJobStatus() jsonObject {
	status := jsonObject{}

	var active []corev1.ObjectReference
	for _, job := range w.children {
		status["lastScheduleTime"] = metav1.NewTime(job.created)
		if job.endedAt.IsZero() {
			active = append(active, w.referenceTo(job))
		}
	}

	if len(active) > 0 {
		status["active"] = active
	}
	if !w.top.endedAt.IsZero() {
		status["lastSuccessfulTime"] = metav1.NewTime(w.top.endedAt)
	}

	return status
}
