package workloads

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
)

// A groupSpec is an instance group with the labels and taints of its spec.
type groupSpec struct {
	cluster.Group
	labels map[string]string
	taints []string
}

// nodeSettings tells what a node was given after it joined from what its replacement will have too.
type nodeSettings struct {
	*corev1.Node
	group groupSpec

	// addedLabels has the writer of each label that the replacement may lack, as in [audit.NodeSetting.Writer]. taintWriter is the same
	// for all addedTaints, since the API server records one manager for the whole list.
	addedLabels map[string]string
	addedTaints []corev1.Taint
	taintWriter string

	// nextLabels and nextTaints are those of the replacement. renamedLabels are today's, with another hostname.
	nextLabels, renamedLabels map[string]string
	nextTaints                []corev1.Taint
}

var (
	// personalTools are the field managers of the clients with which people edit nodes. The name of a manager is the beginning of its
	// User-Agent, unless it chooses one. The API server gives the last of these to fields that have had none.
	personalTools = regexp.MustCompile(`(?i)^(kubectl|k9s|(open|free)?lens|node-fetch|mozilla|headlamp|dashboard|curl|terraform|hashicorp|pulumi|ansible|` +
		`argocd|helm|kustomize|before-first-apply)`)
	// nodeControllers set their labels on every new node.
	nodeControllers = regexp.MustCompile(`(?i)controller|operator|manager|label+er|discovery|plugin|agent|handler|csi|^(kubelet|kops|protokube|channels|nfd|karpenter|cilium|calico|muster)`)

	// standardLabels come from the kubelet, kOps or the cloud controller, even if a person has written them again.
	standardLabels = regexp.MustCompile(`^((beta\.)?kubernetes\.io/(hostname|os|arch|instance-type)|node\.kubernetes\.io/instance-type|` +
		`(topology|failure-domain\.beta)\.kubernetes\.io/.*|kops\.k8s\.io/.*|node-role\.kubernetes\.io/(node|control-plane))$`)
	// programLabels decide for a label that has no manager.
	programLabels = regexp.MustCompile(`^(topology\.|csi\.|feature\.node\.|node\.kubernetes\.io/|node-role\.kubernetes\.io/spot-worker|karpenter\.|nvidia\.com/|cloud\.google\.com/)`)
	// programTaints mark a node's role, hardware or condition.
	programTaints = regexp.MustCompile(`^(node\.(cloudprovider\.)?kubernetes\.io/|node-role\.kubernetes\.io/(control-plane|master|api-server)$|kops\.k8s\.io/|` +
		`karpenter\.|aws-node-termination-handler/|cloud\.google\.com/|nvidia\.com/gpu$)|ClusterAutoscaler$|not-ready$`)
)

func newNodeSettings(node *corev1.Node, g groupSpec) *nodeSettings {
	n := &nodeSettings{Node: node, group: g, addedLabels: map[string]string{}, nextLabels: map[string]string{}, renamedLabels: map[string]string{}}
	labelManagers, taintManagers := managersOf(node.ManagedFields)

	for key, value := range node.Labels {
		inSpec, hasKey := g.labels[key]
		managers := labelManagers[key]
		isOfProgram := slices.ContainsFunc(managers, isNodeController) || len(managers) == 0 && programLabels.MatchString(key)
		if hasKey && inSpec == value || isOfProgram || standardLabels.MatchString(key) {
			n.nextLabels[key] = value
		} else {
			n.addedLabels[key] = writerAmong(managers)
		}
	}
	maps.Copy(n.nextLabels, g.labels)

	maps.Copy(n.renamedLabels, node.Labels)
	n.renamedLabels[corev1.LabelHostname] = ""

	n.taintWriter = writerAmong(taintManagers)
	for _, taint := range node.Spec.Taints {
		switch {
		case taint.Effect == corev1.TaintEffectPreferNoSchedule: // which keeps no pod away
		case slices.Contains(g.taints, taint.ToString()), programTaints.MatchString(taint.Key):
			n.nextTaints = append(n.nextTaints, taint)
		default:
			n.addedTaints = append(n.addedTaints, taint)
		}
	}

	return n
}

// managersOf returns the field managers of each label of a Node, and those of its taints.
func managersOf(entries []metav1.ManagedFieldsEntry) (ofLabels map[string][]string, ofTaints []string) {
	ofLabels = map[string][]string{}
	for _, entry := range entries {
		fields := parseManagedFields(entry)
		for name := range fields.Metadata.Labels {
			if len(name) > len("f:") {
				key := name[len("f:"):]
				ofLabels[key] = append(ofLabels[key], entry.Manager)
			}
		}
		if fields.Spec.Taints != nil {
			ofTaints = append(ofTaints, entry.Manager)
		}
	}

	return ofLabels, ofTaints
}

// managedFields are the fields of a Node or a pod whose manager matters.
type managedFields struct {
	Metadata struct {
		Labels map[string]struct{} `json:"f:labels"`
	} `json:"f:metadata"`
	Spec struct {
		Taints   *struct{} `json:"f:taints"`
		NodeName *struct{} `json:"f:nodeName"`
	} `json:"f:spec"`
}

func parseManagedFields(entry metav1.ManagedFieldsEntry) (fields managedFields) {
	if entry.FieldsV1 != nil {
		data, _ := entry.FieldsV1.MarshalJSON()
		_ = json.Unmarshal(data, &fields) // an entry that cannot be read manages nothing
	}

	return fields
}

func isNodeController(manager string) bool {
	return nodeControllers.MatchString(manager) && !personalTools.MatchString(manager)
}

// writerAmong returns a manager that is not a person's tool; empty if there is none.
func writerAmong(managers []string) string {
	for _, name := range managers {
		if !personalTools.MatchString(name) {
			return name
		}
	}

	return ""
}

// writerOf returns who has given the node a setting; false if it lacks the setting.
func (n *nodeSettings) writerOf(id settingID) (writer string, has bool) {
	switch id.kind {
	case audit.NodeLabel:
		writer, has = n.addedLabels[id.key]
		return writer, has && id.hasValue(n.Labels[id.key])
	case audit.NodeTaint:
		return n.taintWriter, slices.ContainsFunc(n.addedTaints, func(t corev1.Taint) bool {
			return t.Key == id.key && id.hasValue(t.Value) && string(t.Effect) == id.effect
		})
	}

	return "", true
}
