package workloadtest

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// This file serves the fakes of others that remove and add nodes: Cluster Autoscaler, and the handler of Spot interruptions. The account
// does not hold what they do against the client. "FAQ" is cluster-autoscaler/FAQ.md of kubernetes/autoscaler.

// EvictForOthers evicts the pods of a node as far as their budgets allow. It reports whether only those of DaemonSets are left.
func (c *Cluster) EvictForOthers(name string) (isEmpty bool) {
	defer c.enter()()

	n := c.nodeByName[name]
	if n == nil {
		return true
	}

	for _, p := range n.movablePods() {
		if p.isAlive() && p.budgetAllowsEviction() {
			c.note(p.workload, p.Name+" is evicted by somebody else")
			c.deletePod(p)
		}
	}

	return len(n.movablePods()) == 0
}

// TerminateForOthers is [Cluster.Terminate], except that its [Termination] lists no pods.
func (c *Cluster) TerminateForOthers(name string) {
	defer c.enter()()

	if n := c.nodeByName[name]; n != nil && !n.terminated {
		for _, p := range n.movablePods() {
			c.note(p.workload, p.Name+" is on a node that is terminated by somebody else")
		}

		c.terminate(n)
		c.terminations[len(c.terminations)-1] = Termination{Node: name, At: c.now}
	}
}

func (n *node) movablePods() []*pod {
	return slices.DeleteFunc(slices.Clone(n.pods), func(p *pod) bool { return p.workload.Kind == DaemonSet || p.hasFinished() })
}

func (p *pod) budgetAllowsEviction() bool {
	return p.workload.Budget == nil || !p.isReady() || p.workload.budget().Status.DisruptionsAllowed > 0
}

// Unneeded returns the candidates that Cluster Autoscaler could remove together, and whether each is empty. Their pods request at most half
// of their CPU, and fit on the other nodes (FAQ, "How does scale-down work?"). The taint of an old node, which is only a preference,
// does not count.
func (c *Cluster) Unneeded(candidates []string) (isEmpty map[string]bool) {
	defer c.enter()()

	isEmpty = map[string]bool{}
	staying := copyNodes(c.nodes)
	for _, name := range candidates {
		at := slices.IndexFunc(staying, func(n *node) bool { return n.name == name })
		if at < 0 || 2*staying[at].usedMilliCPU > staying[at].milliCPU {
			continue
		}

		pods, others := staying[at].movablePods(), slices.Delete(copyNodes(staying), at, at+1)
		keepsNode := func(p *pod) bool { return p.preventsScaleDown() || !c.simulateBinding(p, others) }
		if !slices.ContainsFunc(pods, keepsNode) {
			staying, isEmpty[name] = others, len(pods) == 0
		}
	}

	return isEmpty
}

// preventsScaleDown follows the FAQ, "What types of pods can prevent CA from removing a node?".
func (p *pod) preventsScaleDown() bool {
	return p.owner == nil || p.workload.Kind == Custom || p.workload.HostPathData || !p.budgetAllowsEviction()
}

// NodesNeeded returns how many nodes like a template the unschedulable pods would fill (FAQ, "How does scale-up work?").
func (c *Cluster) NodesNeeded(template *corev1.Node) int {
	defer c.enter()()

	nodes := copyNodes(c.nodes)
	existing := len(nodes)
	for _, p := range c.pods {
		if p.node != nil || p.schedulingFailures == 0 || !p.isAlive() || c.simulateBinding(p, nodes) {
			continue
		}

		added := &node{name: template.Name, podsOf: map[*workload]int{}}
		added.update(template)
		if c.simulateBinding(p, []*node{added}) {
			nodes = append(nodes, added)
		}
	}

	return len(nodes) - existing
}

// simulateBinding gives a pod the first of some copies of nodes on which it fits, and reports whether there is one.
func (c *Cluster) simulateBinding(p *pod, nodes []*node) bool {
	demands := c.demandsOf(p)
	for _, n := range nodes {
		if !n.terminated && demands.filter(n) == "" {
			n.pods = append(n.pods, p)
			n.podsOf[p.workload]++
			n.usedPods++
			n.usedMilliCPU += p.workload.MilliCPU

			return true
		}
	}

	return false
}

func copyNodes(nodes []*node) []*node {
	copies := make([]*node, len(nodes))
	for at, n := range nodes {
		copies[at] = new(*n)
		copies[at].pods, copies[at].podsOf = slices.Clone(n.pods), maps.Clone(n.podsOf)
	}

	return copies
}
