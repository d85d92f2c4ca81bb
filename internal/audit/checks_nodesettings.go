package audit

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

const nodeSettingMayBeLost = "MU762"

// The kinds of [NodeSetting]. Each begins the subject of a finding.
const (
	NodeLabel = "NodeLabel"
	NodeTaint = "NodeTaint"
	NodeName  = "NodeName"
)

// A NodeSetting is something that pods rely on, that nodes of an instance group have, and that their replacements would lack.
type NodeSetting struct {
	Kind, Group string
	// Key and Value are those of a label or a taint, and Effect is that of a taint.
	Key, Value, Effect string
	// Nodes have it, of the GroupSize nodes of the group.
	Nodes, GroupSize int
	// Workloads rely on it. Each is a kind, a namespace and a name.
	Workloads []string
	// Writer is the field manager that has set it, if that may be a program which sets it on new nodes too. It is empty for a person.
	Writer string
	// Obstacle says why the group's spec cannot keep it; empty if it can.
	Obstacle string
}

// Name identifies the setting among those of its kind.
func (s NodeSetting) Name() string {
	if s.Kind == NodeName {
		return s.Group
	}

	return s.Group + "/" + s.Entry()
}

// Entry returns a label or a taint as kubectl and kOps write it.
func (s NodeSetting) Entry() string {
	switch {
	case s.Kind == NodeLabel:
		return s.Key + "=" + s.Value
	case s.Value == "":
		return s.Key + ":" + s.Effect
	}

	return s.Key + "=" + s.Value + ":" + s.Effect
}

// Assignment returns the value of kops edit instancegroup --set that keeps the setting; empty if there is none.
func (s NodeSetting) Assignment() string {
	switch {
	case s.Obstacle != "":
		return ""
	case s.Kind == NodeLabel:
		return "spec.nodeLabels=" + s.Entry()
	}

	return "spec.taints=" + s.Entry()
}

// String says what new nodes would lack, and who relies on it.
func (s NodeSetting) String() string {
	workloads := humanize.FirstFew(s.Workloads, ", ")
	if s.Kind == NodeName {
		return fmt.Sprintf("pods of %s are tied to the names of nodes of %s, which no new node will have", workloads, s.Group)
	}

	what, use, writer := "label", "need", "by hand"
	if s.Kind == NodeTaint {
		what, use = "taint", "have their nodes to themselves through"
	}
	if s.Writer != "" {
		writer = "by " + s.Writer
	}

	text := fmt.Sprintf("pods of %s %s the %s %s, which is not in the spec of %s. It was set %s on %s of %s",
		workloads, use, what, s.Entry(), s.Group, writer, humanize.Thousands(s.Nodes), humanize.Count(s.GroupSize, "node"))
	if s.Nodes < s.GroupSize && s.Obstacle == "" {
		text += "; with the " + what + " in the spec, every new node of the group gets it"
	}

	return text
}

// LostNodeSettings returns the settings of nodes that the spec lacks.
func (in Input) LostNodeSettings() (lost []NodeSetting) {
	for _, s := range in.Inspection.Run.NodeSettings {
		value, hasKey := in.Manifest.NodeLabels(s.Group)[s.Key]
		hasLabel := s.Kind == NodeLabel && hasKey && value == s.Value
		hasTaint := s.Kind == NodeTaint && slices.Contains(in.Manifest.Taints(s.Group), s.Entry())
		if !hasLabel && !hasTaint {
			lost = append(lost, s)
		}
	}

	return lost
}

// checkNodeSettings warns of the settings that are not reported as changes: those that a program may set again, and all if there are no
// previews of kOps in which a fix could be tried.
func checkNodeSettings(in Input, r *Report) {
	isChange := map[string]bool{}
	for _, d := range in.Inspection.Previews.Drift {
		isChange[d.Resource] = true
	}

	for _, s := range in.LostNodeSettings() {
		subject := s.Kind + "/" + s.Name()
		if isChange[subject] {
			continue
		}

		f := r.addFinding(nodeSettingMayBeLost, subject, "%s", s)
		f.Next = s.Obstacle
		if s.Obstacle == "" {
			f.Next = "unless something sets it on new nodes, put it into the spec: " + in.editGroup(s.Group, "--set", s.Assignment()).String()
		}
	}
}

// NodeLabels returns the labels that the spec gives the nodes of an instance group (v1.36.2:pkg/nodelabels/builder.go).
func (m Manifest) NodeLabels(group string) map[string]string {
	g, _ := lists.Find(m.Spec.Groups, func(g kops.InstanceGroup) bool { return g.Name == group })

	kubelets := []string{"kubelet"}
	if role := g.Spec.At("role").Text(); role == "Master" || role == string(cluster.RoleControlPlane) {
		kubelets = []string{"masterKubelet", "controlPlaneKubelet"}
	}

	var sources []kops.Field
	for _, name := range kubelets {
		sources = append(sources, m.Spec.Cluster.At(name, "nodeLabels"))
	}

	labels := map[string]string{}
	for _, source := range append(sources, g.Spec.At("kubelet", "nodeLabels"), g.Spec.At("nodeLabels")) {
		for key, value := range source.Entries() {
			labels[key] = value.Text()
		}
	}

	return labels
}

// Taints returns the taints that the spec gives the nodes of an instance group, each as [NodeSetting.Entry] writes it.
func (m Manifest) Taints(group string) (taints []string) {
	g, _ := lists.Find(m.Spec.Groups, func(g kops.InstanceGroup) bool { return g.Name == group })
	for _, source := range []kops.Field{g.Spec.At("taints"), g.Spec.At("kubelet", "taints"), m.Spec.Cluster.At("kubelet", "taints")} {
		for _, taint := range source.Items() {
			taints = append(taints, strings.Replace(taint.Text(), "=:", ":", 1))
		}
	}

	return taints
}
