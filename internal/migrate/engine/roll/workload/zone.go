package workload

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster/karpenter"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/observe/podmove"
)

// A trial mounts no claim, so it passes in any zone. This file keeps a pod running while no other node could attach its volumes.

// awaitsNodeForVolumes reports whether a pod has to stay for its volumes, and returns that wait. A node that is replaced only after its
// termination has no successor to look at, so the audit judges its instance group (MU761).
func (d *decider) awaitsNodeForVolumes(p *observedPod) (wait, bool) {
	state := d.seen.nodes[p.node]
	if !p.described.HasClaims() || state.isReplacedLater() || state.pool == controlPlane {
		return wait{}, false
	}

	volumes, known := d.fact(read{kind: readVolumes}, settled)
	if !known {
		return unanswered(volumes), true
	}

	// The operator has agreed to the loss of a volume that is on the node itself.
	isOnNode := slices.ContainsFunc(volumes.volumes.On(p.node, []podmove.Pod{p.described}), p.described.Mounts)
	if isOnNode || !volumes.volumes.IsTied(p.described) {
		return wait{}, false
	}

	nodes, known := d.fact(read{kind: readNodes}, recent)
	if !known {
		return unanswered(nodes), true
	}

	return d.lackOfNodeForVolumes(p, &volumes.volumes, nodes.nodes)
}

// lackOfNodeForVolumes returns the wait of a pod that other nodes would take, were it not for its volumes.
func (d *decider) lackOfNodeForVolumes(p *observedPod, volumes *podmove.Volumes, nodes []corev1.Node) (_ wait, isLacking bool) {
	var claim, zone string
	for i := range nodes {
		n := &nodes[i]
		switch {
		case n.Name == p.node && n.Labels[karpenter.NodePoolLabel] != "": // Karpenter launches a node where a pending pod needs it
			return wait{}, false
		case n.Name == p.node:
			zone = n.Labels[corev1.LabelTopologyZone]
		case d.wouldTake(n, p):
			claim = volumes.ClaimThatExcludes(n, p.described)
			if claim == "" {
				return wait{}, false
			}
		}
	}
	if claim == "" { // the trial has judged a pod that no node would take anyway
		return wait{}, false
	}

	// A new node gets the labels of its CSI driver a while after it has joined.
	t := trouble{kind: unschedulable, text: "has no other node that can attach the volume of its claim " + claim, patience: longPatience}
	place := "where the volume is"
	if zone != "" {
		place = "in zone " + humanize.Line(zone)
	}

	return wait{
		reason: "pod " + p.Name + " " + t.text, trouble: t, causedElsewhere: d.seen.booting,
		advice: "Add a node " + place + ", and check that the volume's CSI driver runs on it. If an autoscaler would add one for a pending pod, ignore the workload.",
	}, true
}

// wouldTake reports whether a node is open to a pod's successor, whatever room it has.
func (d *decider) wouldTake(n *corev1.Node, p *observedPod) bool {
	state, isOfRoll := d.seen.nodes[n.Name]
	isClosed := n.Spec.Unschedulable || state.cordoned || state.interrupted || isOfRoll && !state.healthy
	if isClosed || !tolerates(p.tolerations, n) {
		return false
	}

	suits, _ := p.affinity.Match(n) // the API server has validated it
	return suits
}
