package karpenter

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
)

// Karpenter launches a node only for pods that are pending, which is too late for a canary and for a surge. It does launch one
// for any NodeClaim, whoever created it (karpenter:pkg/controllers/nodeclaim/lifecycle/launch.go).

// ReplacementName returns the name of the NodeClaim that replaces an instance.
func ReplacementName(instance string) string { return "muster-" + instance }

// CanaryName returns the name of the NodeClaim that verifies a group without nodes.
func CanaryName(group string) string { return "muster-canary-" + group }

// NewClaim is a NodeClaim to create, as JSON.
type NewClaim struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Metadata   struct {
		Metadata
		OwnerReferences []map[string]any `json:"ownerReferences"`
	} `json:"metadata"`
	Spec map[string]any `json:"spec"`
}

// newClaim returns a NodeClaim as Karpenter makes it from the NodePool's template
// (karpenter:pkg/controllers/provisioning/scheduling/nodeclaimtemplate.go).
func (p NodePool) newClaim(name string) NewClaim {
	c := NewClaim{APIVersion: "karpenter.sh/v1", Kind: "NodeClaim", Spec: map[string]any{}}
	template, m := p.Spec.Template, &c.Metadata
	m.Name = name
	m.Labels = map[string]string{NodePoolLabel: p.Name, "karpenter.k8s.aws/ec2nodeclass": template.Spec.nodeClass()}
	maps.Copy(m.Labels, template.Metadata.Labels)
	m.Annotations = map[string]string{}
	maps.Copy(m.Annotations, template.Metadata.Annotations)
	for _, key := range []string{"karpenter.sh/nodepool-hash", "karpenter.sh/nodepool-hash-version"} {
		if value, ok := p.Annotations[key]; ok {
			m.Annotations[key] = value
		}
	}
	m.OwnerReferences = []map[string]any{{"apiVersion": c.APIVersion, "kind": "NodePool", "name": p.Name, "uid": p.UID, "blockOwnerDeletion": true}}
	for field, value := range template.Spec {
		c.Spec[field] = value
	}
	return c
}

// Canary returns the NodeClaim of a node that is launched only to see it join.
func (p NodePool) Canary(group string) NewClaim {
	c := p.newClaim(CanaryName(group))
	c.Metadata.Annotations["karpenter.sh/do-not-disrupt"] = "true" // it is empty, and would be consolidated
	// Without requests Karpenter would choose the cheapest instance type, which cannot run the DaemonSets.
	c.Spec["resources"] = map[string]any{"requests": map[string]string{"cpu": "1", "memory": "2Gi"}}
	return c
}

// requirement is an element of a NodeClaim's spec.requirements, without minValues, which one instance type cannot meet.
type requirement struct {
	Key      string   `json:"key"`
	Operator string   `json:"operator"`
	Values   []string `json:"values,omitempty"`
}

// resolvedAtLaunch matches the labels that Karpenter derives from the instance that it has launched.
var resolvedAtLaunch = regexp.MustCompile(`^([^/]*\.)?(kubernetes\.io|karpenter\.sh|k8s\.aws)/`)

// Replacement returns the NodeClaim of a node that can take all pods of another: of the same instance type, and in the same
// zone, where their volumes are.
func (p NodePool) Replacement(old NodeClaim) (NewClaim, error) {
	c := p.newClaim(ReplacementName(old.Instance()))
	var requirements []requirement
	if err := json.Unmarshal(old.Spec["requirements"], &requirements); err != nil {
		return NewClaim{}, fmt.Errorf("read the requirements of NodeClaim %s: %w", old.Name, err)
	}
	for _, key := range []string{"node.kubernetes.io/instance-type", "topology.kubernetes.io/zone"} {
		if value := old.Labels[key]; value != "" {
			requirements = slices.DeleteFunc(requirements, func(r requirement) bool { return r.Key == key })
			requirements = append(requirements, requirement{Key: key, Operator: "In", Values: []string{value}})
		}
	}
	c.Spec["requirements"] = requirements
	for key, value := range old.Labels {
		if _, set := c.Metadata.Labels[key]; !set && !resolvedAtLaunch.MatchString(key) {
			c.Metadata.Labels[key] = value
		}
	}
	return c, nil
}
