package replace

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
)

// addControlPlaneState validates what only a control-plane node has: its static pods, its members of etcd, and its place behind
// the load balancer.
func (c *rollCluster) addControlPlaneState(instance *roll.Instance, inv *inventory, g cloud.Group, i cloud.Instance) {
	n := inv.nodes[i.ID]
	if n != nil {
		instance.Node.Problem = cmp.Or(instance.Node.Problem, inv.staticPodProblem(n), inv.etcdProblems[i.ID],
			targetProblem(inv.Snapshot, i), healthCheckDelayProblem(inv.Spec.Cloud, n))
	}
	if _, balanced := inv.Cloud.APIBalancer(); balanced && c.env.OnAWS() && inv.DesiredControlPlaneSize() > 1 {
		// The Node need not be Ready: its CNI may be waiting for something that only the API server provides.
		ready := n != nil && inv.readyStaticPods["kube-apiserver-"+n.Name]
		isAnother := func(id string) bool { return id != i.ID }
		instance.Target = &roll.Target{
			Registered: inv.Cloud.IsAPITarget(i.ID), APIServerReady: ready, OnlyAPI: g.OnlyAPITargets,
			StrictCheck: inv.Cloud.HasStrictCheck(), Guarded: slices.ContainsFunc(inv.Cloud.PassingStrictCheck(), isAnother),
		}
	}
}

// staticPodProblem names a control-plane static pod that is not ready on the node; empty if all are.
func (inv *inventory) staticPodProblem(n *corev1.Node) string {
	for _, name := range staticPods(inv.Snapshot) {
		if !inv.readyStaticPods[name+"-"+n.Name] {
			return "has no ready " + name + " pod"
		}
	}
	return ""
}

func hasNodeNameSuffix(p *corev1.Pod) bool { return strings.HasSuffix(p.Name, "-"+p.Spec.NodeName) }

// staticPods returns the static pods that each control-plane node runs: an etcd-manager for
// each of the spec's etcd clusters, of which only main is certain.
func staticPods(w step.Snapshot) []string {
	parts := []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "etcd-manager-main"}
	for _, d := range spec.Documents(w.Manifest) {
		var doc struct {
			Kind string
			Spec struct {
				EtcdClusters []struct{ Name string } `yaml:"etcdClusters"`
			}
		}
		if err := spec.Decode(d.Data, &doc); err != nil || doc.Kind != "Cluster" {
			continue // it has been parsed before
		}
		for _, c := range doc.Spec.EtcdClusters {
			if part := "etcd-manager-" + c.Name; !slices.Contains(parts, part) {
				parts = append(parts, part)
			}
		}
	}
	return parts
}

// checkBalancerObserved fails if a gap hides the API load balancer that the spec has, so that no target could be checked.
// AWS answers "not found" to a request for several target groups or load balancers if one of them is missing.
func checkBalancerObserved(w step.Snapshot) error {
	if _, observed := w.Balancer(); observed || w.Spec.API.LoadBalancer == nil {
		return nil
	}
	for _, gap := range w.Cloud.Gaps {
		if gap.What == cloud.GapLoadBalancers {
			return fmt.Errorf("the API load balancer could not be read: %s", gap)
		}
	}
	return nil
}

// targetProblem names a load balancer listener that does not send traffic to an instance, or returns "".
func targetProblem(w step.Snapshot, i cloud.Instance) string {
	ports := []int{kops.APIPort, kops.ControllerPort}
	if w.Features.Spec.Cluster.At("networking", "cilium", "etcdManaged").IsTrue() {
		ports = append(ports, kops.CiliumEtcdPort)
	}
	for _, lb := range w.Cloud.LoadBalancers {
		if lb.Unmanaged || w.Cloud.IsForExternalClients(lb) {
			continue
		}
		for _, l := range lb.Listeners {
			if !slices.Contains(ports, l.Port) || isLeftOver(w, lb, l) {
				continue
			}
			at := slices.IndexFunc(l.Targets, func(t cloud.Target) bool { return t.ID == i.ID || t.ID == i.Name })
			switch {
			case at < 0:
				return fmt.Sprintf("is not a target of port %d of load balancer %s", l.Port, lb.Name)
			case !l.Targets[at].Works() && kops.On(w.Spec.Cloud).HealthCheckDelay == 0:
				return fmt.Sprintf("is %s as a target of port %d of load balancer %s", l.Targets[at].Health, l.Port, lb.Name)
			}
		}
	}
	return ""
}

// isLeftOver reports whether kOps has emptied a listener that nothing needs: that of a Classic Load Balancer beside another load balancer, or
// after a rollback one for workers without gossip.
func isLeftOver(w step.Snapshot, lb cloud.LoadBalancer, l cloud.Listener) bool {
	if l.Targets == nil || len(l.Targets) > 0 {
		return false
	}
	if _, other := w.Balancer(); other && lb.Class == "classic" {
		return true
	}
	return l.Port != kops.APIPort && !slices.ContainsFunc(w.GroupsOf(cluster.RoleNode), func(g cloud.Group) bool {
		return bootconfig.Path(g.Template.Boot) != cloud.BootGossip || slices.ContainsFunc(g.Living(), step.IsOutdated)
	})
}

// healthCheckDelayProblem is for load balancers that do not report target health. It returns a reason until the node
// has been Ready for as long as their health checks take, and "" afterwards.
func healthCheckDelayProblem(on cluster.Cloud, n *corev1.Node) string {
	wait := kops.On(on).HealthCheckDelay
	for _, c := range n.Status.Conditions {
		if wait > 0 && c.Type == corev1.NodeReady && time.Since(c.LastTransitionTime.Time) < wait {
			return fmt.Sprintf("has been Ready for less than the %s that the load balancer's health checks take", humanize.Duration(wait))
		}
	}
	return ""
}
