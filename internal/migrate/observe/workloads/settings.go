package workloads

import (
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/observe/health"
)

// settingIndex finds the labels, taints and names of nodes that pods rely on, and that new nodes would lack.
type settingIndex struct {
	nodes  map[string]*nodeSettings
	groups map[string][]*nodeSettings
	// fitsElsewhere remembers for a pod's controller whether any new node would take its pods.
	fitsElsewhere map[health.Ref]bool
	// pods are the tolerations of the pods that a drain evicts, by instance group and controller.
	pods map[string]map[health.Ref][]corev1.Toleration
	// users are the workloads that rely on each setting.
	users map[settingID]map[string]bool
}

type settingID struct{ kind, group, key, value, effect string }

func (id settingID) hasValue(value string) bool { return id.value == value || id.value == anyValue }

func newSettingIndex(nodes nodesByInstance, groups map[string]cluster.Group, m audit.Manifest) *settingIndex {
	x := &settingIndex{
		nodes: map[string]*nodeSettings{}, groups: map[string][]*nodeSettings{}, fitsElsewhere: map[health.Ref]bool{},
		pods: map[string]map[health.Ref][]corev1.Toleration{}, users: map[settingID]map[string]bool{},
	}

	specs := map[string]groupSpec{}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		g := groups[name]
		if _, known := specs[g.Name]; !known {
			specs[g.Name] = groupSpec{Group: g, labels: m.NodeLabels(g.Name), taints: m.Taints(g.Name)}
			x.pods[g.Name] = map[health.Ref][]corev1.Toleration{}
		}

		n := newNodeSettings(nodes[name][0], specs[g.Name])
		x.nodes[name] = n
		x.groups[g.Name] = append(x.groups[g.Name], n)
	}

	return x
}

// recordPod records what a pod relies on. Nothing creates a pod without a controller again, wherever it could run.
func (x *settingIndex) recordPod(p *corev1.Pod) {
	n := x.nodes[p.Spec.NodeName]
	owner, workload := health.OwnersOf(p)
	if n == nil || !health.IsLive(p) || health.IsStatic(p) || workload.Is("Pod") {
		return
	}

	use := func(id settingID) {
		id.group = n.group.Name
		if x.users[id] == nil {
			x.users[id] = map[string]bool{}
		}
		x.users[id][workload.String()] = true
	}

	for _, key := range x.neededLabels(p, n) {
		use(settingID{kind: audit.NodeLabel, key: key, value: n.Labels[key]})
	}
	if workload.Kind == "DaemonSet" {
		return
	}

	// Other controllers, such as those of storage systems, choose a node for each new pod.
	hasTemplate := slices.Contains([]string{"Deployment", "ReplicaSet", "StatefulSet", "ReplicationController"}, owner.Kind)
	if hasTemplate && isPinned(p, n) {
		use(settingID{kind: audit.NodeName})
	}

	x.pods[n.group.Name][owner] = p.Spec.Tolerations
	for _, taint := range n.addedTaints {
		if toleratesByKey(p.Spec.Tolerations, taint) {
			use(settingID{kind: audit.NodeTaint, key: taint.Key, value: taint.Value, effect: string(taint.Effect)})
		}
	}
}

// neededLabels returns the keys of the labels without which a pod could not run on any new node. A DaemonSet has no other node to go to.
func (x *settingIndex) neededLabels(p *corev1.Pod, n *nodeSettings) (keys []string) {
	for _, key := range selectedKeys(p) {
		if _, isAdded := n.addedLabels[key]; isAdded {
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 || !selects(p, n.Name, n.Labels) || selects(p, n.Name, n.nextLabels) {
		return nil
	}

	if health.IsEvictable(p) && x.fitsAnyNewNode(p) {
		return nil
	}

	return keys
}

func (x *settingIndex) fitsAnyNewNode(p *corev1.Pod) bool {
	owner, _ := health.OwnersOf(p)
	fits, known := x.fitsElsewhere[owner]
	if known {
		return fits
	}

	for _, n := range x.nodes {
		if selects(p, newNodeName, n.nextLabels) && toleratesAll(p.Spec.Tolerations, n.nextTaints) {
			fits = true
			break
		}
	}
	x.fitsElsewhere[owner] = fits

	return fits
}

// isPinned reports whether a pod selects its node, and would not select the same node under another name.
func isPinned(p *corev1.Pod, n *nodeSettings) bool {
	if hasNodeNameOfTemplate(p) {
		return true
	}
	if len(requiredTerms(p)) == 0 && p.Spec.NodeSelector[corev1.LabelHostname] == "" {
		return false
	}

	return selects(p, n.Name, n.Labels) && !selects(p, newNodeName, n.renamedLabels)
}

// settings returns what the recorded pods rely on, sorted.
func (x *settingIndex) settings() (all []audit.NodeSetting) {
	for id, users := range x.mergeValues() {
		nodes := x.groups[id.group]
		s := audit.NodeSetting{
			Kind: id.kind, Group: id.group, Key: id.key, Value: id.value, Effect: id.effect,
			GroupSize: len(nodes), Workloads: slices.Sorted(maps.Keys(users)),
		}

		isByHand := false
		for _, n := range nodes {
			writer, has := n.writerOf(id)
			if has {
				s.Nodes++
				s.Writer = writer
				isByHand = isByHand || writer == ""
			}
		}
		if isByHand {
			s.Writer = ""
		}

		s.Obstacle = x.obstacleTo(s, nodes[0].group)
		all = append(all, s)
	}

	slices.SortFunc(all, func(a, b audit.NodeSetting) int { return strings.Compare(a.Kind+a.Name(), b.Kind+b.Name()) })

	return all
}

// anyValue stands for the values of a key of which the nodes of a group have several. No label or taint can have this value.
const anyValue = "*"

// mergeValues returns x.users with one entry for each key. There would be one for each node if pods need a label with a serial number.
func (x *settingIndex) mergeValues() map[settingID]map[string]bool {
	values := map[settingID]int{}
	for id := range x.users {
		id.value = anyValue
		values[id]++
	}

	merged := map[settingID]map[string]bool{}
	for id, users := range x.users {
		ofKey := id
		ofKey.value = anyValue
		if values[ofKey] > 1 {
			id = ofKey
		}

		if merged[id] == nil {
			merged[id] = map[string]bool{}
		}
		maps.Copy(merged[id], users)
	}

	return merged
}

// obstacleTo says what to do if the spec of a group cannot keep a setting; empty if it can.
func (x *settingIndex) obstacleTo(s audit.NodeSetting, g groupSpec) string {
	const split = "give these nodes an instance group of their own, since "

	_, hasLabelInSpec := g.labels[s.Key]
	switch {
	case s.Kind == audit.NodeName:
		return "have these pods select a label of the instance group instead, such as kops.k8s.io/instancegroup=" + s.Group
	case g.Karpenter:
		return "put it into the template of Karpenter's NodePool"
	case s.Value == anyValue, s.Kind == audit.NodeLabel && hasLabelInSpec:
		return split + "other nodes of " + s.Group + " need another value of " + s.Key
	case s.Kind == audit.NodeTaint && s.Nodes < s.GroupSize && !x.isToleratedByGroup(s):
		return split + "other pods on " + s.Group + " do not tolerate the taint"
	}

	return ""
}

func (x *settingIndex) isToleratedByGroup(s audit.NodeSetting) bool {
	taint := corev1.Taint{Key: s.Key, Value: s.Value, Effect: corev1.TaintEffect(s.Effect)}
	for _, tolerations := range x.pods[s.Group] {
		if !toleratesAll(tolerations, []corev1.Taint{taint}) {
			return false
		}
	}

	return true
}
