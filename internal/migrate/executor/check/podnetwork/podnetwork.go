// Package podnetwork keeps a new worker from counting as available until a pod on it has been reached from another node. A Node can be
// Ready without that: with kubenet its route may be missing, and with other providers its tunnel or its BGP session.
//
// A pause pod on the worker gets an address, and the kubelet of a control-plane node connects to it. Nothing listens there, so a
// refused connection shows that packets travel both ways.
//
// The first new worker of each group must also have a pod that resolves a Service's name, unless that fails on an old node too. A kubelet
// can be Ready while it gives pods the wrong resolver (https://github.com/kubernetes/kops/pull/19046). A rollback has no such test,
// nor has a cluster without CoreDNS.
package podnetwork

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/executor/check/probepod"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/replace"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// A checker tests the workers of one action at a time. Only that action's goroutine uses it.
type checker struct {
	env  *step.Env
	logf func(string)
	// testing is true while a roll of workers runs.
	testing bool
	// exempt has the instances that have passed, or that an earlier roll has tested. It is nil before the roll's first observation.
	exempt map[string]bool
	// passed outlasts the roll.
	passed map[string]bool
	// unreached has the last failure of each Node, which stands while its probe pod is created anew.
	unreached map[string]string
	// full has the Nodes that have rejected a target pod.
	full map[string]bool
	// failures counts the failed probes of each Node since the last that has passed, and source those before that. Their sum selects the
	// control-plane node that probes it.
	failures map[string]int
	source   int
}

// Extend adds each test to the replacement of workers, and the first to the step prove, unless the operator has validation ignore its pods.
func Extend(steps step.Table, env *step.Env, r *replace.Replacer) {
	if !r.IgnoresPod(namespace, podPrefix) {
		c := &checker{env: env, passed: map[string]bool{}}
		r.Extend(replace.Extension{Prepare: c.begin, Amend: c.amend, Finish: c.finish})
		steps[plan.StepProve] = steps[plan.StepProve].Then(step.Step{Actions: c.baseline})
	}

	if !r.IgnoresPod(namespace, lookupPrefix) {
		c := &nameChecker{env: env, settled: map[string]bool{}}
		r.Extend(replace.Extension{Prepare: c.begin, Amend: c.amend, Finish: c.finish})
	}
}

func (c *checker) begin(ctx context.Context, r replace.Run) error {
	c.reset(r.Log)
	if c.testing = r.Step.ID.Replaces() == cluster.RoleNode; !c.testing {
		return nil
	}
	return probepod.DeleteAll(ctx, c.env.Kube, podPrefix) // those of a killed process may probe other addresses
}

func (c *checker) reset(logf func(string)) {
	c.logf, c.exempt, c.unreached, c.full, c.failures = logf, nil, map[string]string{}, map[string]bool{}, map[string]int{}
}

func (c *checker) finish(ctx context.Context) {
	if c.testing {
		c.testing = false
		deletePods(ctx, c.env, podPrefix)
	}
}

func deletePods(ctx context.Context, env *step.Env, prefix string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer cancel()
	_ = probepod.DeleteAll(ctx, env.Kube, prefix) // if this fails, they end by themselves, and the next roll deletes them
}

// amend gives each new worker a problem until it has passed.
func (c *checker) amend(ctx context.Context, w step.Snapshot, _ plan.Planned, s *roll.Snapshot) error {
	if !c.testing {
		return nil
	}
	if c.exempt == nil {
		c.exempt = testedEarlier(*s, 0)
	}
	var pending []untested
	for _, g := range s.Groups {
		for _, i := range g.Instances {
			if !g.ControlPlane && isNewNode(i) && !c.exempt[i.ID] && !c.passed[i.ID] {
				pending = append(pending, untested{g.Name, i})
			}
		}
	}
	if len(pending) == 0 {
		return nil
	}
	return c.testAll(ctx, w, *s, pending)
}

// untested is a worker with its instance group.
type untested struct {
	group string
	roll.Instance
}

func isNewNode(i roll.Instance) bool { return !i.Outdated && !i.Stopped && i.Node != nil }

func isWorkingNewNode(i roll.Instance) bool { return isNewNode(i) && i.Node.Problem == "" }

// testedEarlier returns the up-to-date workers that a roll finds when it begins, apart from the newest: a process that has stopped may
// not have tested one in each group, or one for each instance that it had detached. It leaves out minDoubtful of each group in any case.
func testedEarlier(s roll.Snapshot, minDoubtful int) map[string]bool {
	tested := map[string]bool{}
	for _, g := range s.Groups {
		current := slices.DeleteFunc(slices.Clone(g.Instances), func(i roll.Instance) bool { return !isWorkingNewNode(i) })
		slices.SortStableFunc(current, func(a, b roll.Instance) int { return cmp.Or(b.Launched.Compare(a.Launched), cmp.Compare(b.ID, a.ID)) })
		outdated, detached := 0, 0
		for _, i := range g.Instances {
			if i.Outdated {
				outdated++
			}
			if i.Detached {
				detached++
			}
		}
		interrupted := min(max(detached, 1), outdated)
		doubtful := min(max(interrupted, minDoubtful), len(current))
		for _, i := range current[doubtful:] {
			tested[i.ID] = true
		}
	}
	return tested
}
