package podmove

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
)

// A Volume is a PersistentVolume that has had a claim.
type Volume struct{ Name, Namespace, Claim string }

// Volumes finds the PersistentVolumes whose data is on a node, and the nodes to which a volume can be attached. The zero value has none.
type Volumes struct {
	// byHost has the volumes under each value that their affinity requires, and byClaim those that are on the node where they are mounted.
	byHost, byClaim map[string][]Volume
	hostnames       map[string]string
	// affinities has that of each claim's volume, if it has one.
	affinities map[string]*nodeaffinity.LazyErrorNodeSelector
}

// Add records a volume.
func (x *Volumes) Add(pv *corev1.PersistentVolume) {
	if pv.Spec.ClaimRef == nil {
		return
	}
	if x.byHost == nil {
		x.byHost, x.byClaim = map[string][]Volume{}, map[string][]Volume{}
		x.affinities = map[string]*nodeaffinity.LazyErrorNodeSelector{}
	}

	v := Volume{pv.Name, pv.Spec.ClaimRef.Namespace, pv.Spec.ClaimRef.Name}
	hosts, isWhereMounted := HostsOf(pv)
	for _, host := range hosts {
		x.byHost[host] = append(x.byHost[host], v)
	}
	if isWhereMounted {
		x.byClaim[v.key()] = append(x.byClaim[v.key()], v)
	}

	// A released volume still names its former claim, whose name another claim may have now.
	isReleased := pv.Status.Phase == corev1.VolumeReleased || pv.Status.Phase == corev1.VolumeFailed
	if affinity := pv.Spec.NodeAffinity; affinity != nil && affinity.Required != nil && !isReleased {
		x.affinities[v.key()] = nodeaffinity.NewLazyErrorNodeSelector(affinity.Required)
	}
}

// ClaimThatExcludes returns a claim of the pod whose volume cannot be attached to a node; empty if all can.
func (x *Volumes) ClaimThatExcludes(n *corev1.Node, p Pod) string {
	for _, claim := range p.claims {
		affinity := x.affinities[p.Workload.Namespace+"/"+claim]
		if affinity == nil {
			continue
		}

		if matches, _ := affinity.Match(n); !matches { // the API server has validated it
			return claim
		}
	}

	return ""
}

// IsTied reports whether a volume of the pod can be attached only to some nodes.
func (x *Volumes) IsTied(p Pod) bool {
	return slices.ContainsFunc(p.claims, func(claim string) bool { return x.affinities[p.Workload.Namespace+"/"+claim] != nil })
}

// HostsOf says where a volume may have its data. Any of the hosts may be the name or the hostname of a node, or something else such as a
// zone. isWhereMounted is true if the data is also on each node that mounts the volume, which its affinity need not name.
func HostsOf(pv *corev1.PersistentVolume) (hosts []string, isWhereMounted bool) {
	return requiredValues(pv.Spec.NodeAffinity), pv.Spec.Local != nil || pv.Spec.HostPath != nil
}

func (v Volume) key() string { return v.Namespace + "/" + v.Claim }

// Mounts reports whether the pod has the claim of a volume.
func (p Pod) Mounts(v Volume) bool {
	return p.Workload.Namespace == v.Namespace && slices.Contains(p.claims, v.Claim)
}

// AddNode records the hostname of a node, by which a volume may name it.
func (x *Volumes) AddNode(n *corev1.Node) {
	if x.hostnames == nil {
		x.hostnames = map[string]string{}
	}

	x.hostnames[n.Name] = n.Labels[corev1.LabelHostname]
}

// On returns the volumes that are destroyed with a node, which has some pods. It leaves out those that are deleted with their pod anyway.
func (x *Volumes) On(node string, pods []Pod) (found []Volume) {
	candidates := slices.Concat(x.byHost[node], x.byHost[x.hostnames[node]])
	isLeftOut := map[string]bool{}

	for _, p := range pods {
		for _, claim := range p.claims {
			candidates = append(candidates, x.byClaim[p.Workload.Namespace+"/"+claim]...)
		}
		for _, claim := range p.ephemeralClaims {
			isLeftOut[p.Workload.Namespace+"/"+claim] = true
		}
	}

	for _, v := range candidates {
		if !isLeftOut[v.key()] && !slices.Contains(found, v) {
			found = append(found, v)
		}
	}

	return found
}

// HasClaims reports whether the pod's successor gets the same volumes, which may keep it in their zone.
func (p Pod) HasClaims() bool { return len(p.claims) > 0 }

// EphemeralClaimsOf returns the claims that are deleted with a pod. They are named as the Kubernetes documentation says in "Ephemeral Volumes".
func EphemeralClaimsOf(p *corev1.Pod) (names []string) {
	for _, v := range p.Spec.Volumes {
		if v.Ephemeral != nil {
			names = append(names, p.Name+"-"+v.Name)
		}
	}

	return names
}

// requiredValues returns the values that an affinity requires of any label or field. Each CSI driver for local disks has a label of
// its own for the node's name, such as topology.topolvm.io/node.
func requiredValues(affinity *corev1.VolumeNodeAffinity) (values []string) {
	if affinity == nil || affinity.Required == nil {
		return nil
	}

	for _, term := range affinity.Required.NodeSelectorTerms {
		for _, e := range slices.Concat(term.MatchExpressions, term.MatchFields) {
			if e.Operator == corev1.NodeSelectorOpIn {
				values = append(values, e.Values...)
			}
		}
	}

	return values
}
