package replace

import (
	"cmp"
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/drain"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/traffic"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/workload"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
)

// inventory joins what the cloud and the API server report.
type inventory struct {
	step.Snapshot
	// nodes holds the Node of each instance that has one, by instance ID.
	nodes map[string]*corev1.Node
	// owned holds the names of those Nodes.
	owned map[string]bool
	// podProblems holds the failures of the critical pods that belong to a node, by node.
	podProblems map[string][]string
	// downPods are the DaemonSets' pods that are down. restarting holds the nodes on which a rollout is the reason, and stalling those on
	// which its pod does not work.
	downPods             []downPod
	restarting, stalling map[string]bool
	// interrupted holds the IDs of the workers that are about to end without Muster.
	interrupted map[string]bool
	// readyStaticPods holds the names of the ready pods in kube-system that are named after their node, as static pods are.
	readyStaticPods map[string]bool
	// etcdProblems holds, by instance ID, a member of etcd that does not answer.
	etcdProblems map[string]string
	// pods are all that have not succeeded.
	pods []workload.Pod
	// served are the pods that a load balancer may wait for.
	served []traffic.Pod
}

// buildRollSnapshot combines an observation of the cloud with what the API server reports. It also returns all pods.
func (c *rollCluster) buildRollSnapshot(ctx context.Context, w step.Snapshot) (s roll.Snapshot, pods []workload.Pod, err error) {
	if err := checkBalancerObserved(w); err != nil {
		return s, nil, err
	}
	index, err := c.env.ListNodes(ctx)
	if err != nil {
		return s, nil, err
	}
	inv, err := c.matchNodes(w, index)
	if err != nil {
		return s, nil, err
	}
	s.Time = time.Now()
	if s.Failures, err = c.validatePods(ctx, inv, index); err != nil {
		return s, nil, err
	}
	if c.watch != nil {
		s.Rollouts = c.observeRollouts(ctx, inv)
		c.findInterrupted(inv)
	}
	c.observeTraffic(inv)
	c.probeEtcdMembers(ctx, inv)
	if err := c.addGroups(&s, inv); err != nil {
		return s, nil, err
	}
	c.markSuccessors(ctx, s.Groups, inv)
	c.addRoom(ctx, w, index, &s)
	problem, err := c.successorProblem(ctx, inv, s.Groups)
	if err != nil {
		return s, nil, err
	}
	s.Fatal = cmp.Or(s.Fatal, problem)
	for _, x := range c.extensions {
		if x.Amend != nil && err == nil {
			err = x.Amend(ctx, w, c.step, &s)
		}
	}
	return s, inv.pods, err
}

// matchNodes finds the instances' Nodes. It fails if there is none: the API server may be another cluster's, and then every
// working instance would look as if it had never joined.
func (c *rollCluster) matchNodes(w step.Snapshot, index step.NodeIndex) (*inventory, error) {
	inv := &inventory{
		Snapshot: w, nodes: map[string]*corev1.Node{}, owned: map[string]bool{}, interrupted: map[string]bool{},
		podProblems: map[string][]string{}, restarting: map[string]bool{}, stalling: map[string]bool{},
		readyStaticPods: map[string]bool{}, etcdProblems: map[string]string{},
	}
	for _, g := range w.Cloud.Groups {
		for _, i := range g.Instances {
			if n := index.ForInstance(i); n != nil {
				inv.nodes[i.ID], inv.owned[n.Name] = n, true
			}
		}
	}
	if len(inv.nodes) == 0 {
		return nil, fmt.Errorf("the API server lists %s, and none is an instance of %s; check the kubeconfig's context", humanize.Count(len(index.All()), "Node"), c.env.Problem.Cluster)
	}
	// So that no instance is terminated undrained because its Node has an unexpected name.
	for _, g := range w.Cloud.Groups {
		for _, i := range c.env.InstancesToReplace(c.step, g) {
			for _, n := range index.WithAddress(i) {
				if inv.nodes[i.ID] == nil && !inv.owned[n.Name] {
					inv.nodes[i.ID], inv.owned[n.Name] = n, true
				}
			}
		}
	}
	return inv, nil
}

// validatePods returns the failures of critical pods that concern the whole cluster, and notes the others in the inventory.
func (c *rollCluster) validatePods(ctx context.Context, inv *inventory, index step.NodeIndex) (failures []roll.Failure, err error) {
	// The Node of a terminated instance stays Ready for a while.
	works := map[string]bool{}
	for _, n := range index.All() {
		works[n.Name] = health.NodeProblem(n) == "" && !drain.IsDraining(n)
	}
	awaitsControlPlane := c.awaitsControlPlane(inv, index, works)

	err = c.env.EachPod(ctx, func(p *corev1.Pod) {
		inv.pods = append(inv.pods, workload.Summarize(p))
		if !health.IsFinished(p) && !c.isIgnoredPod(p) {
			inv.served = append(inv.served, traffic.Summarize(p))
		}
		node := p.Spec.NodeName
		if p.Namespace == metav1.NamespaceSystem && health.IsReady(p) && hasNodeNameSuffix(p) {
			inv.readyStaticPods[p.Name] = true
		}
		f, fails := podFailure(p)
		inv.noteDownPod(p, f, fails)
		switch {
		case !fails || c.isIgnoredPod(p):
		case awaitsControlPlane(p):
			failures = append(failures, roll.Failure{Subject: f.Subject, Reason: workload.AwaitsControlPlane})
		case !health.BelongsToNode(p):
			failures = append(failures, f)
		case inv.owned[node]:
			inv.podProblems[node] = append(inv.podProblems[node], describePodProblem(f))
		case works[node]:
			failures = append(failures, f)
		} // any other is left over from a terminated instance
	})
	return failures, err
}

// describePodProblem continues a sentence that begins with the node of a failing pod.
func describePodProblem(f roll.Failure) string { return "has a " + f.Subject + " that " + f.Reason }

// podFailure is [health.PodFailure] with the cluster's own reason, if it gives one.
func podFailure(p *corev1.Pod) (roll.Failure, bool) {
	f, fails := health.PodFailure(p)
	if !fails {
		return roll.Failure{}, false
	}

	if why := workload.DescribeTrouble(p); why != "" {
		f.Reason += ": it " + why
	}
	return roll.Failure(f), true
}

// isIgnoredPod reports whether a pod is exempt from validation. dns-controller has a check of its own while nodes need it, and
// cannot work on a control-plane node without gossip.
func (c *rollCluster) isIgnoredPod(p *corev1.Pod) bool {
	_, of := health.OwnersOf(p)
	return health.IsDNSController(p) || c.Ignores(of, p.Name)
}

// addGroups adds the control-plane groups, and the worker groups that the operator does not replace manually.
func (c *rollCluster) addGroups(s *roll.Snapshot, inv *inventory) error {
	policies, err := limit.Policies(inv.Spec)
	if err != nil {
		return err
	}
	for _, role := range []cluster.Role{cluster.RoleControlPlane, cluster.RoleNode} {
		for _, g := range inv.GroupsOf(role) {
			manual := c.manualReason(g, policies[g.Name]) != ""
			if manual && role == cluster.RoleNode {
				continue
			}
			rolled := role == c.step.ID.Replaces() && !manual
			if rolled && len(c.env.InstancesToReplace(c.step, g)) > 0 {
				if err := c.checkTemplateVersionsKnown(c.step, g); err != nil {
					return err
				}
				s.Fatal = cmp.Or(s.Fatal, c.launchProblem(g))
			}
			s.Groups = append(s.Groups, c.buildRollGroup(inv, g, policies[g.Name], rolled))
		}
	}
	// The control plane is counted against the spec, not against what the cloud happens to list.
	for _, g := range inv.Spec.GroupsOf(cluster.RoleControlPlane) {
		if _, observed := inv.Group(g.Name); !observed {
			s.Groups = append(s.Groups, roll.Group{Name: g.Name, ControlPlane: true, Desired: g.MinSize})
		}
	}
	return nil
}

// buildRollGroup describes a group's instances and Nodes for a rolling update. None is outdated unless rolled is set.
func (c *rollCluster) buildRollGroup(inv *inventory, g cloud.Group, p limit.Policy, rolled bool) roll.Group {
	group := roll.Group{Name: g.Name, ControlPlane: g.Role == cluster.RoleControlPlane, Desired: inv.DesiredSize(g)}
	group.Budget = p.Budget(group.Desired, c.env.OnAWS())

	// The operator must have agreed to that too.
	hasNoLimit := c.controls != nil && c.controls().MaxAway.IsZero() && c.env.Problem.LaunchesTogether(g.Name)
	group.Budget.Together = group.Budget.Together && hasNoLimit

	// A new leader takes a backup at once, which spares the wait for one. Where nodes gossip, their addresses decide the order.
	group.GoesLast = c.env.Problem.Upgrade && g.Name == inv.Features.Spec.GroupOfEtcdManagerLeader()

	deregisters := c.env.OnAWS() || inv.Deregisterer() != nil
	running := map[string]bool{}
	for _, i := range g.Living() {
		running[i.ID] = true
	}
	for _, i := range c.env.RollableInstances(g) {
		instance := roll.Instance{
			ID: i.ID, Addr: i.Addr.String(), Launched: i.Launched, Outdated: rolled && c.env.MustReplace(c.step, g, i), Detached: i.Detached, Stopped: !running[i.ID],
			Spot: i.Spot, Balanced: g.HasBalancers && !group.ControlPlane, Karpenter: g.Karpenter, StaysRegistered: !deregisters || group.ControlPlane && inv.DesiredControlPlaneSize() == 1,
		}
		if n := inv.nodes[i.ID]; n != nil {
			instance.Node = &roll.Node{
				Name: n.Name, Problem: cmp.Or(health.NodeProblem(n), cmp.Or(inv.podProblems[n.Name]...)),
				Restarting: inv.restarting[n.Name], StallsRollout: inv.stalling[n.Name], Interrupted: inv.interrupted[i.ID],
				Cordoned: n.Spec.Unschedulable, Draining: drain.IsDraining(n), Tainted: drain.IsScheduled(n), Closed: drain.IsClosed(n),
			}
		}
		if group.ControlPlane {
			c.addControlPlaneState(&instance, inv, g, i)
		}
		group.Instances = append(group.Instances, instance)
	}
	for _, i := range g.Warm() {
		group.Instances = append(group.Instances, roll.Instance{ID: i.ID, Outdated: rolled && step.IsOutdated(i), Warm: true})
	}
	return group
}

// launchProblem says why a group must not or cannot launch replacements; empty if it can.
func (c *rollCluster) launchProblem(g cloud.Group) string {
	if err := g.CheckReplaces(c.env.Shell); err != nil {
		return err.Error()
	}
	if g.Role != cluster.RoleNode || !c.env.OnAWS() {
		return ""
	}
	// Only a rollback restores gossip. The control plane reads the state store in every DNS mode.
	if boot := bootconfig.Path(g.Template.Boot); boot != cloud.BootAddresses && (boot != cloud.BootGossip || !c.step.Reverts) {
		return fmt.Sprintf("the launch template of %s does not have the API's addresses (boot path: %s)", g.Name, boot)
	}
	return ""
}
