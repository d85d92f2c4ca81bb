package webhooks

import (
	"net/netip"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
)

// On a control-plane node, the kubelet, the controller manager and the scheduler call only their own API server
// (v1.36.2:nodeup/pkg/model/context.go:250). So the node's registration always needs that server to reach the webhook. The other
// requests go to a node that has a pod network, unless the new node is the only one or wins a leader election.
var (
	registration = request{operation: "CREATE", version: "v1", resource: "nodes", what: "Nodes"}

	// The controllers act only while they hold their Lease. They give a Node its addresses and its range for pods.
	controlPlaneRequests = []request{
		{operation: "UPDATE", version: "v1", resource: "nodes", what: "Nodes"},
		{operation: "UPDATE", group: "coordination.k8s.io", version: "v1", resource: "leases", namespace: metav1.NamespaceSystem, what: "Leases"},
	}

	// networkRequests are the objects that a CNI creates for each node, by [cluster.Cluster.Networking]. They are in the ClusterRoles of
	// v1.36.2:upup/models/cloudup/resources/addons/networking.*.
	networkRequests = map[string][]request{
		"cilium": {{operation: "CREATE", group: "cilium.io", version: "v2", resource: "ciliumnodes", what: "CiliumNodes"}},
		"calico": {
			{operation: "CREATE", group: "crd.projectcalico.org", version: "v1", resource: "blockaffinities", what: "Calico's IP blocks"},
			{operation: "CREATE", group: "crd.projectcalico.org", version: "v1", resource: "ipamblocks", what: "Calico's IP blocks"},
			{operation: "CREATE", group: "crd.projectcalico.org", version: "v1", resource: "ipamhandles", what: "Calico's IP blocks"},
		},
	}
)

// A networkAgent is the DaemonSet of a CNI that kOps installs.
type networkAgent struct{ namespace, name, labelKey, labelValue string }

// networkAgents are from the same manifests, by [cluster.Cluster.Networking].
var networkAgents = map[string]networkAgent{
	"calico":     {metav1.NamespaceSystem, "calico-node", "k8s-app", "calico-node"},
	"cilium":     {metav1.NamespaceSystem, "cilium", "k8s-app", "cilium"},
	"flannel":    {"kube-flannel", "kube-flannel-ds", "app", "flannel"},
	"kindnet":    {metav1.NamespaceSystem, "kindnet", "k8s-app", "kindnet"},
	"kopeio":     {metav1.NamespaceSystem, "kopeio-networking-agent", "name", "kopeio-networking-agent"},
	"kuberouter": {metav1.NamespaceSystem, "kube-router", "k8s-app", "kube-router"},
}

// pod returns a pod of the agent. kOps adds the second label to the pods of all its add-ons
// (v1.36.2:pkg/model/components/addonmanifests/remap.go:155).
func (a networkAgent) pod() Pod {
	return Pod{Namespace: a.namespace, Workload: a.name, Labels: map[string]string{a.labelKey: a.labelValue, "kops.k8s.io/managed-by": "kops"}}
}

// networkPods returns a pod of each workload that a new control-plane node needs for its pod network: the CNI's agent, what the agent
// depends on, and the cloud controller. kube-proxy is a static pod, which runs whether or not its mirror pod is admitted.
func (c Cluster) networkPods() []Pod {
	agent, isOfKops := networkAgents[c.Spec.Networking]

	var agents, others []Pod
	seen := map[string]bool{}
	for _, p := range c.Pods {
		if p.Static || seen[p.workload()] {
			continue
		}

		isAgent := p.Namespace == agent.namespace && p.Workload == agent.name
		if !isOfKops {
			isAgent = p.DaemonSet && p.HostNetwork && p.InstallsCNI
		}

		switch {
		case isAgent:
			agents = append(agents, p)
		case p.Role == cluster.RoleControlPlane && supportsNetwork(p.Workload):
			others = append(others, p)
		default:
			continue
		}
		seen[p.workload()] = true
	}

	if isOfKops && len(agents) == 0 { // which the webhook may be refusing already
		agents = append(agents, agent.pod())
	}

	return append(agents, others...)
}

func supportsNetwork(workload string) bool {
	names := []string{"cilium-operator", "calico-typha", "openstack-cloud-provider", "cloud-node-manager"}

	return slices.Contains(names, workload) || strings.HasSuffix(workload, "cloud-controller-manager")
}

// needsCNIForServices reports whether the API server calls a webhook at its Service's address, and only the CNI forwards that. kOps turns
// kube-proxy off in a new cluster with Cilium. With aggregator routing, which kOps turns on for metrics-server
// (v1.36.2:pkg/model/components/apiserver.go:169), the API server calls a pod itself.
func (c Cluster) needsCNIForServices() bool {
	spec := c.Fields.Cluster
	routing := spec.At("kubeAPIServer", "enableAggregatorRouting")
	callsPods := routing.IsTrue() || !routing.IsSet() && spec.At("metricsServer", "enabled").IsTrue()

	return spec.At("kubeProxy", "enabled").IsFalse() && !callsPods
}

// isReachableFromNewNode reports whether a new control-plane node reaches a pod before it has a pod network. It does if the cloud routes
// the pod's address, and the pod outlasts the old node.
func (c Cluster) isReachableFromNewNode(p Pod) bool {
	if p.Role == cluster.RoleControlPlane && c.hasOneControlPlaneNode() {
		return false
	}

	hasCloudRoutes := slices.Contains([]string{"kubenet", "gce", "gcp"}, c.Spec.Networking)
	if p.HostNetwork || hasCloudRoutes || c.Spec.VPCPodNetwork != "" {
		return true
	}

	// With IPv6, kOps gives pods the addresses of a prefix that the cloud has assigned to their instance
	// (v1.36.2:cmd/kops-controller/controllers/awsipam.go).
	address, err := netip.ParseAddr(p.IP)

	return err == nil && address.Is6() && !address.IsPrivate()
}

func (c Cluster) hasOneControlPlaneNode() bool {
	nodes := 0
	for _, g := range c.Spec.GroupsOf(cluster.RoleControlPlane) {
		nodes += g.Size()
	}

	return nodes == 1
}
