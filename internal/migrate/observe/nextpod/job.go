package nextpod

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/migrate/observe/health"
)

// The rules of this file are from the Kubernetes documentation, "Jobs".

// Job is what an eviction does to a Job.
type Job struct {
	// Retries is how many more of its pods can be evicted without making it fail.
	Retries int
	// Failure is why it has failed; empty if it has not.
	Failure string
}

type jobSpec struct {
	Parallelism, Completions           *int
	BackoffLimit, BackoffLimitPerIndex *int
	Suspend                            bool
	PodFailurePolicy                   struct{ Rules []failureRule }
}

type failureRule struct {
	Action          string
	OnPodConditions []struct{ Type corev1.PodConditionType }
	OnExitCodes     *struct {
		Operator string
		Values   []int
	}
}

const (
	defaultBackoffLimit = 6
	unlimitedRetries    = 1 << 30
)

func (o Object) job() Job {
	job := Job{Retries: o.retries()}
	for _, name := range []string{"FailureTarget", "Failed"} {
		if c, hasFailed := o.condition(name); hasFailed {
			job.Failure = "it has failed"
			if c.Message != "" {
				job.Failure += " (" + c.Message + ")"
			}
		}
	}

	return job
}

// retries counts an evicted pod as a failed one, unless the first rule of the podFailurePolicy that matches it says otherwise.
func (o Object) retries() int {
	for _, rule := range o.Spec.PodFailurePolicy.Rules {
		isCertain, isPossible := rule.matchesEviction()
		if isPossible && (rule.Action == "FailJob" || rule.Action == "FailIndex") {
			return 0
		}
		if isCertain && rule.Action == "Ignore" {
			return unlimitedRetries
		}
		if isCertain {
			break
		}
	}

	limit := defaultBackoffLimit
	if o.Spec.BackoffLimit != nil {
		limit = *o.Spec.BackoffLimit
	}
	if o.Spec.BackoffLimitPerIndex != nil { // all failures so far may be those of one index
		limit = min(limit, *o.Spec.BackoffLimitPerIndex)
	}

	return max(limit-o.Status.Failed, 0)
}

// matchesEviction reports whether a rule applies to an evicted pod. That pod has the condition DisruptionTarget, and usually the exit code
// of SIGTERM or SIGKILL.
func (r failureRule) matchesEviction() (isCertain, isPossible bool) {
	for _, c := range r.OnPodConditions {
		if c.Type == corev1.DisruptionTarget {
			return true, true
		}
	}
	if r.OnExitCodes == nil {
		return false, false
	}

	const killed, terminated = 137, 143
	listed := 0
	for _, code := range r.OnExitCodes.Values {
		if code == killed || code == terminated {
			listed++
		}
	}

	if r.OnExitCodes.Operator == "NotIn" {
		return false, listed < 2
	}
	return false, listed > 0
}

// wantedByJob returns how many more pods a Job would create, with those that it has.
func (o Object) wantedByJob() int {
	for _, end := range []string{"Complete", "Failed", "SuccessCriteriaMet", "FailureTarget"} {
		if _, hasEnded := o.condition(end); hasEnded {
			return 0
		}
	}

	parallelism := 1
	if o.Spec.Parallelism != nil {
		parallelism = *o.Spec.Parallelism
	}

	switch {
	case o.Spec.Suspend:
		return 0
	case o.Spec.Completions != nil:
		return min(parallelism, *o.Spec.Completions-o.Status.Succeeded)
	case o.Status.Succeeded > 0:
		return 0
	}
	return parallelism
}

// A CronJob is one that is not suspended, and whose latest Job has succeeded or is still active.
type CronJob struct {
	Owner
	// Active are its unfinished Jobs. It works only if one of them has a running pod, or if there are none.
	Active []health.Ref
}

// CronJobs lists the CronJobs that may work. One that has never succeeded is left out.
func (r *Reader) CronJobs(ctx context.Context) (all []CronJob, _ error) {
	type cronJob struct {
		Object
		Status struct {
			LastScheduleTime, LastSuccessfulTime metav1.Time
			Active                               []corev1.ObjectReference
		}
	}
	objects, err := list[cronJob](ctx, r, "/apis/batch/v1/cronjobs")
	if err != nil {
		return nil, err
	}

	for _, o := range objects {
		status := o.Status
		hasFailedSince := len(status.Active) == 0 && status.LastSuccessfulTime.Before(&status.LastScheduleTime)
		if o.Spec.Suspend || status.LastSuccessfulTime.IsZero() || hasFailedSince {
			continue
		}

		c := CronJob{Owner: o.AsOwner(health.Ref{APIVersion: "batch/v1", Kind: "CronJob", Namespace: o.Metadata.Namespace, Name: o.Metadata.Name})}
		for _, job := range status.Active {
			c.Active = append(c.Active, health.Ref{APIVersion: "batch/v1", Kind: "Job", Namespace: c.Namespace, Name: job.Name})
		}
		if c.template != nil {
			all = append(all, c)
		}
	}

	return all, nil
}
