package kops

import (
	"fmt"
	"iter"
	"slices"

	"go.yaml.in/yaml/v3"
)

// Spec is a whole v1alpha2 manifest. It has every field, by its name in YAML.
type Spec struct {
	// Cluster is the spec of the Cluster object.
	Cluster Field
	// Groups are the instance groups, in the order of the manifest.
	Groups []InstanceGroup
	// Scheduler is the KubeSchedulerConfiguration among the additional objects; absent if there is none.
	Scheduler Field
	// AppliedByTerraform is true if something other than the manifest shows that Terraform applies it.
	AppliedByTerraform bool
}

// InstanceGroup is an InstanceGroup object.
type InstanceGroup struct {
	Name         string
	Labels, Spec Field
}

// NewSpec returns the spec of a manifest's objects.
func NewSpec(objects []*yaml.Node) Spec {
	var s Spec
	for _, n := range objects {
		switch object := (Field{node: n}); object.At("kind").Text() {
		case "Cluster":
			s.Cluster = object.At("spec")
		case "KubeSchedulerConfiguration":
			s.Scheduler = object
		case "InstanceGroup":
			s.Groups = append(s.Groups, InstanceGroup{Name: object.At("metadata", "name").Text(), Labels: object.At("metadata", "labels"), Spec: object.At("spec")})
		}
	}
	return s
}

// SetsNodeLabel reports whether the spec itself gives a label to the nodes of a control-plane group.
func (s Spec) SetsNodeLabel(group, label string) bool {
	sections := []Field{s.Cluster.At("kubelet"), s.Cluster.At("masterKubelet")}
	for _, g := range s.Groups {
		if g.Name == group {
			sections = append(sections, g.Spec, g.Spec.At("kubelet"))
		}
	}
	return slices.ContainsFunc(sections, func(f Field) bool { return lookUpMappingValue(f.At("nodeLabels").node, label) != nil })
}

// Field is a place in a manifest, which may be absent. A value of another type than a method expects reads as absent.
type Field struct {
	// Path names the field in messages, such as spec.etcdClusters[0].version.
	Path string
	node *yaml.Node
}

// NewField returns the root of any YAML document.
func NewField(root *yaml.Node) Field { return Field{node: root} }

// At returns the field below f.
func (f Field) At(keys ...string) Field {
	for _, key := range keys {
		f = f.child(key, lookUpMappingValue(f.node, key))
	}
	return f
}

// IsSet reports whether the field has a value other than null. An empty object is a value.
func (f Field) IsSet() bool { return f.node != nil && f.node.ShortTag() != "!!null" }

// Text returns a scalar as it is written.
func (f Field) Text() string {
	if !f.IsSet() || f.node.Kind != yaml.ScalarNode {
		return ""
	}
	return f.node.Value
}

// IsTrue reports whether the field is true in any spelling of YAML 1.1, which kOps reads.
func (f Field) IsTrue() bool { return f.equalsBool(true) }

// IsFalse reports whether the field is false. An absent field is neither true nor false.
func (f Field) IsFalse() bool { return f.equalsBool(false) }

func (f Field) equalsBool(want bool) bool {
	var got bool
	return f.Text() != "" && f.node.Decode(&got) == nil && got == want
}

// Items returns the elements of a list.
func (f Field) Items() (items []Field) {
	if f.node == nil || f.node.Kind != yaml.SequenceNode {
		return nil
	}
	for i, n := range f.node.Content {
		items = append(items, Field{Path: fmt.Sprintf("%s[%d]", f.Path, i), node: unalias(n)})
	}
	return items
}

// Entries returns the keys and values of an object, each key once.
func (f Field) Entries() iter.Seq2[string, Field] {
	return func(yield func(string, Field) bool) {
		seen := map[string]bool{}
		walkEntries(f.node, func(key string, value *yaml.Node) bool {
			repeated := seen[key]
			seen[key] = true
			return repeated || yield(key, f.child(key, value))
		})
	}
}

func (f Field) child(key string, value *yaml.Node) Field {
	if f.Path != "" {
		key = f.Path + "." + key
	}
	return Field{Path: key, node: value}
}

func lookUpMappingValue(object *yaml.Node, key string) (found *yaml.Node) {
	walkEntries(object, func(k string, value *yaml.Node) bool {
		if k == key {
			found = value
		}
		return found == nil
	})
	return found
}

// walkEntries visits the entries of an object until visit returns false: its own, then those that it merges with <<.
func walkEntries(object *yaml.Node, visit func(key string, value *yaml.Node) bool) (completed bool) {
	if object == nil || object.Kind != yaml.MappingNode {
		return true
	}
	var merged []*yaml.Node
	for i := 0; i+1 < len(object.Content); i += 2 {
		switch key, value := object.Content[i], unalias(object.Content[i+1]); {
		case key.Tag == "!!merge" && value.Kind == yaml.SequenceNode:
			merged = append(merged, value.Content...)
		case key.Tag == "!!merge":
			merged = append(merged, value)
		case !visit(key.Value, value):
			return false
		}
	}
	for _, m := range merged {
		if !walkEntries(unalias(m), visit) {
			return false
		}
	}
	return true
}

func unalias(n *yaml.Node) *yaml.Node {
	for n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	return n
}
