package workloads

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/observe/podmove"
)

// volumeIndex finds the PersistentVolumes whose data is on the cluster's nodes, or in a zone that new nodes may not be in.
type volumeIndex struct {
	// groups has the instance group of each Node, and hosts the Node's name under that name and under its hostname.
	groups map[string]cluster.Group
	hosts  map[string]string
	// users has the Nodes on which each claim is mounted. ephemeral has the claims that are deleted with their pod.
	users     map[string][]string
	ephemeral map[string]bool
	found     []audit.NodeVolume
	// multiZone is the result of [groupsThatChooseZones], and keptZones that of [zonesThatKeepAWorker].
	multiZone map[string]cloud.Group
	keptZones map[string]bool
	zonal     []audit.ZonalVolume
}

func newVolumeIndex(nodes nodesByInstance, groups map[string]cluster.Group, o *cloud.Observation) *volumeIndex {
	x := &volumeIndex{
		groups: groups, hosts: map[string]string{}, users: map[string][]string{}, ephemeral: map[string]bool{},
		multiZone: groupsThatChooseZones(o), keptZones: zonesThatKeepAWorker(o),
	}
	for name := range groups {
		for _, n := range nodes[name] {
			x.hosts[n.Name] = n.Name
			if hostname := n.Labels[corev1.LabelHostname]; hostname != "" {
				x.hosts[hostname] = n.Name
			}
		}
	}
	return x
}

func (x *volumeIndex) recordPod(p *corev1.Pod) {
	for _, name := range podmove.EphemeralClaimsOf(p) {
		x.ephemeral[p.Namespace+"/"+name] = true
	}

	for _, v := range p.Spec.Volumes {
		if v.PersistentVolumeClaim != nil {
			claim := p.Namespace + "/" + v.PersistentVolumeClaim.ClaimName
			x.users[claim] = append(x.users[claim], p.Spec.NodeName)
		}
	}
}

// add records a volume if it has had a claim, and is tied to nodes of the cluster. Call it after all pods are recorded.
func (x *volumeIndex) add(pv corev1.PersistentVolume) {
	if pv.Spec.ClaimRef == nil {
		return
	}
	v := audit.NodeVolume{Name: pv.Name, Claim: pv.Spec.ClaimRef.Namespace + "/" + pv.Spec.ClaimRef.Name}
	hosts, isWhereMounted := podmove.HostsOf(&pv)
	if isWhereMounted {
		hosts = append(hosts, x.users[v.Claim]...)
	}
	for _, host := range hosts {
		if node, ours := x.hosts[host]; ours {
			v.Nodes = lists.Union(v.Nodes, []string{node})
			v.OnWorkers = v.OnWorkers || x.groups[node].Role == cluster.RoleNode
		}
	}
	if len(v.Nodes) > 0 && !x.ephemeral[v.Claim] {
		x.found = append(x.found, v)
	} else {
		x.addZonal(pv, v.Claim)
	}
}
