// Package replace has the steps that replace nodes. It connects package roll, which decides what comes next, to a real cluster: through
// Auto Scaling on AWS, and through kops delete instance on other clouds. An [Extension] adds what only some clusters need.
package replace

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// Options are the settings of a replacement.
type Options struct {
	// Etcd probes the members of the etcd clusters that the API server's readiness does not cover. If nil, the control plane of a
	// cluster that has such an etcd cluster cannot be replaced.
	Etcd EtcdProber
	// MinReady is how long a node, or the cluster, must pass validation before a roll relies
	// on it. With 0, a pod that crashes soon after its start may be missed.
	MinReady time.Duration
	// PostDrainDelay is the pause between a drain and the termination. With 0, connections
	// to evicted pods may be cut.
	PostDrainDelay time.Duration
	// IgnorePods are the pods that validation ignores, and that no node is kept for, as NAMESPACE/NAME or as
	// NAMESPACE/KIND/NAME of their workload. Each has passed [CheckPodPattern].
	IgnorePods []string
	// AcceptsLoss reports whether the operator has accepted a finding about something that a termination destroys. Default: none is accepted.
	AcceptsLoss func(findingID, subject string) bool
	// DrainWithin bounds one drain, and then the wait for an evicted pod to come back. Default 15 minutes, as in kOps.
	DrainWithin time.Duration
}

// CheckPodPattern validates a glob of [Options.IgnorePods], the pods that cluster validation ignores.
func CheckPodPattern(pattern string) error {
	parts := strings.Split(pattern, "/")
	isComplete := (len(parts) == 2 || len(parts) == 3) && !slices.Contains(parts, "")

	if _, err := path.Match(pattern, ""); err != nil || !isComplete {
		return fmt.Errorf("%q is not a pod pattern; want NAMESPACE/NAME or a workload's NAMESPACE/KIND/NAME, in which * matches any text, such as 'kube-system/metrics-server-*'", humanize.Short(pattern))
	}
	return nil
}

// IgnoresPod reports whether a pod matches one of [Options.IgnorePods].
func (o Options) IgnoresPod(namespace, name string) bool {
	return slices.ContainsFunc(o.IgnorePods, func(pattern string) bool {
		matches, _ := path.Match(pattern, namespace+"/"+name) // see CheckPodPattern
		return matches
	})
}

// Ignores reports whether one of [Options.IgnorePods] matches a pod or its workload. A kind may be written in any case.
func (o Options) Ignores(workload health.Ref, pod string) bool {
	for _, pattern := range o.IgnorePods {
		if matches, _ := path.Match(strings.ToLower(pattern), workload.Pattern()); matches {
			return true
		}
	}

	return o.IgnoresPod(workload.Namespace, pod)
}

// Replacer replaces the nodes of one cluster.
type Replacer struct {
	Options
	env        *step.Env
	extensions []Extension
}

// New returns a replacer without extensions.
func New(env *step.Env, o Options) *Replacer {
	o.DrainWithin = cmp.Or(o.DrainWithin, 15*time.Minute)
	return &Replacer{Options: o, env: env}
}

// Steps returns the steps canary, roll-workers and roll-control-plane. A dry run takes their instances from the plan.
func (r *Replacer) Steps() step.Table {
	s := step.Step{Actions: r.replaceInstances}
	if !r.env.OnAWS() {
		s.Needs = r.env.NeedKops()
	}
	return step.Table{plan.StepCanary: s, plan.StepRollWorkers: s, plan.StepRollControlPlane: s.Then(step.Step{Changes: r.handoverChanges})}
}

// Observe returns the cluster as a replacement sees it, outside any step.
func (r *Replacer) Observe(ctx context.Context) (roll.Snapshot, error) {
	return (&rollCluster{Replacer: r}).Observe(ctx)
}

// Validate returns the cluster's current validation failures, as a rolling update sees them, sorted by subject.
func (r *Replacer) Validate(ctx context.Context) (failures []journal.Failure, err error) {
	if r.env.Kube == nil {
		return nil, nil // a dry run reports that as missing
	}
	s, err := r.Observe(ctx)
	for _, f := range s.Validate() {
		failures = append(failures, journal.Failure(f))
	}
	slices.SortFunc(failures, func(a, b journal.Failure) int { return strings.Compare(a.Subject, b.Subject) })
	return failures, err
}
