package podnetwork

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/executor/check/probepod"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/replace"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// oldFailuresToExcuse is how often a lookup has to fail on an old node, while CoreDNS has a ready pod, before a new node may fail too.
const oldFailuresToExcuse = 2

// A nameChecker tests that pods on new workers resolve a Service's name, until one worker of each group has passed. All workers of a
// group have the same kubelet configuration. An old node is tested only after a failure, so a healthy cluster does not wait for that.
//
// Only the goroutine of a roll uses it.
type nameChecker struct {
	env  *step.Env
	logf func(string)
	// testing is true while a roll of workers runs, except in a rollback.
	testing bool
	// exempt has the instances that an earlier roll has tested, or that have no room. It is nil before the roll's first observation.
	exempt map[string]bool
	// settled has the groups that need no further test. It outlasts the roll.
	settled map[string]bool
	// failures has the last failure of each new Node, which stands while its pod is created anew.
	failures map[string]lookup
	// old has the results of the old Nodes.
	old map[string]oldResults
}

// oldResults are the last result of an old Node, and how many in a row have had its outcome.
type oldResults struct {
	last  lookup
	count int
}

func (c *nameChecker) begin(ctx context.Context, r replace.Run) error {
	c.logf, c.exempt, c.failures, c.old = r.Log, nil, map[string]lookup{}, map[string]oldResults{}
	if c.testing = r.Step.ID.Replaces() == cluster.RoleNode && !r.Step.Reverts; !c.testing {
		clear(c.settled) // the workers may be replaced again, with another configuration
		return nil
	}
	return probepod.DeleteAll(ctx, c.env.Kube, lookupPrefix) // those of a killed process have old results
}

func (c *nameChecker) finish(ctx context.Context) {
	if c.testing {
		c.testing = false
		deletePods(ctx, c.env, lookupPrefix)
	}
}

// amend gives the new workers of a group a problem until one has passed.
func (c *nameChecker) amend(ctx context.Context, _ step.Snapshot, _ plan.Planned, s *roll.Snapshot) error {
	if !c.testing {
		return nil
	}
	if c.exempt == nil {
		c.exempt = testedEarlier(*s, 1) // a canary that has failed may have replaced its group's only worker
	}

	for _, g := range s.Groups {
		for _, i := range g.Instances {
			// Until its critical pods are ready, a node may lack the rules for Services, or its DNS cache.
			isTestable := isNewNode(i) && (i.Node.Problem == "" || i.Node.AwaitsTest)
			if g.ControlPlane || c.settled[g.Name] || c.exempt[i.ID] || !isTestable {
				continue
			}

			why, err := c.test(ctx, *s, untested{g.Name, i})
			if err != nil {
				why = humanize.Line(err.Error())
			}

			_, hasFailed := c.failures[i.Node.Name]
			if why != "" && (i.Node.Problem == "" || hasFailed) {
				i.Node.Problem, i.Node.AwaitsTest = "has no pod that has resolved "+serviceName+": "+why, !hasFailed
			}
		}
	}

	return ctx.Err()
}

// test advances the test of a new worker, and returns why it has not passed yet; empty if the roll may go on.
func (c *nameChecker) test(ctx context.Context, s roll.Snapshot, worker untested) (pending string, _ error) {
	const unchecked = "not checked: whether pods on %s resolve the names of Services, because %s"
	node := worker.Node.Name

	dns, err := findCoreDNS(ctx, c.env.Kube)
	if err != nil {
		return "", err
	}
	if dns == nil {
		return "", c.settle(ctx, worker, fmt.Sprintf(unchecked, node, "the test needs the image of CoreDNS, which the cluster does not run"))
	}

	result, err := lookUp(ctx, c.env.Kube, dns, node)
	switch {
	case err != nil:
		return "", err
	case result.outcome == resolved:
		return "", c.settle(ctx, worker, fmt.Sprintf("a pod on %s has resolved %s", node, serviceName))
	case result.outcome == noRoom:
		c.exempt[worker.ID] = true
		c.logf(fmt.Sprintf(unchecked, node, "it has no room for the test pod"))
		return "", nil
	case result.outcome != noResultYet:
		c.failures[node] = result
	}

	failure, hasFailed := c.failures[node]
	if !hasFailed {
		return result.detail, nil
	}

	oldNode, old, err := c.compare(ctx, dns, oldNodes(s, worker.group), failure)
	switch {
	case err != nil:
		return "", err
	case old.last.outcome == failure.outcome && old.count >= oldFailuresToExcuse:
		return "", c.settle(ctx, worker, fmt.Sprintf(unchecked, node, "the test also fails on the old node "+oldNode+": "+old.last.detail))
	case old.last.outcome == resolved:
		return fmt.Sprintf("%s, although a pod on the old node %s resolves it; %s", failure.detail, oldNode, adviseOn(failure, dns)), nil
	}
	return failure.detail + "; " + adviseOn(failure, dns), nil
}

// settle ends the test of a worker's group.
func (c *nameChecker) settle(ctx context.Context, worker untested, message string) error {
	if len(c.old) > 0 { // no pod may be left on an old node when it is drained
		if err := probepod.DeleteAll(ctx, c.env.Kube, lookupPrefix); err != nil {
			return err
		}
	}

	c.settled[worker.group] = true
	c.logf(message)
	return nil
}

// compare advances the test of the first old node that can tell whether a failure is new, and returns its results so far.
func (c *nameChecker) compare(ctx context.Context, dns *coreDNS, nodes []string, failure lookup) (node string, _ oldResults, _ error) {
	canTell := func(node string) bool {
		last := c.old[node].last.outcome
		return last != noRoom && (last != cannotRun || failure.outcome == cannotRun)
	}
	at := slices.IndexFunc(nodes, canTell)
	if at < 0 {
		return "", oldResults{}, nil
	}

	node = nodes[at]
	results := c.old[node]
	if results.last.outcome == resolved {
		return node, results, nil
	}

	result, err := lookUp(ctx, c.env.Kube, dns, node)
	switch {
	case err != nil, result.outcome == noResultYet:
	case result.outcome == unresolved && !dns.hasReadyPod: // an outage of CoreDNS excuses nothing
		results = oldResults{}
	case result.outcome == results.last.outcome:
		results.count++
	default:
		results = oldResults{result, 1}
	}

	c.old[node] = results
	return node, results, err
}

// oldNodes returns the working Nodes that the run has not replaced: those of a group, then other workers, and then the control plane.
func oldNodes(s roll.Snapshot, group string) (names []string) {
	rank := func(g roll.Group) int {
		switch {
		case g.Name == group:
			return 0
		case !g.ControlPlane:
			return 1
		}
		return 2
	}

	for _, g := range slices.SortedStableFunc(slices.Values(s.Groups), func(a, b roll.Group) int { return cmp.Compare(rank(a), rank(b)) }) {
		for _, i := range g.Instances {
			isWorking := i.Node != nil && i.Node.Problem == "" && !i.Node.Draining && !i.Node.Interrupted
			if isWorking && (i.Outdated || g.ControlPlane) {
				names = append(names, i.Node.Name)
			}
		}
	}
	return names
}

// adviseOn names the likely cause of a failure, and the ways on.
func adviseOn(failure lookup, dns *coreDNS) string {
	check := "check that the node reaches that nameserver, and that it is the cluster's (spec.kubelet.clusterDNS)"
	switch {
	case failure.outcome == hasNodeResolver:
		check = "spec.kubelet.clusterDNS must be one IP address, in the cluster and in the instance group"
	case failure.outcome == cannotRun:
		check = "check that the node can pull and run " + dns.container.Image
	case !dns.hasReadyPod:
		check = "CoreDNS has no ready pod"
	}
	return fmt.Sprintf("%s; roll back if the spec has to change, or skip this test with --ignore-pod '%s/%s*'", check, namespace, lookupPrefix)
}
