package kops

import (
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Edit changes one field of a manifest.
type Edit struct {
	// Group is the instance group that has the field; empty for the Cluster object.
	Group string
	// Path is that of the v1alpha2 manifest, such as spec.etcdClusters[0].version.
	Path string
	// value is a scalar, a list of scalars or a map of them; nil removes the field.
	value *yaml.Node
}

// SetField returns the edit that gives a field of an instance group, or of the cluster if group is empty, a value.
func SetField(group, path, value string) Edit { return Edit{group, path, scalar(value)} }

// UnsetField returns the edit that removes a field.
func UnsetField(group, path string) Edit { return Edit{Group: group, Path: path} }

func setList(path string, items []string) Edit {
	list := &yaml.Node{Kind: yaml.SequenceNode}
	for _, item := range items {
		list.Content = append(list.Content, scalar(item))
	}

	return Edit{Path: path, value: list}
}

func scalar(text string) *yaml.Node { return &yaml.Node{Kind: yaml.ScalarNode, Value: text} }

// keys splits a path into the keys of objects and the indexes of lists.
func keys(path string) []string {
	return strings.FieldsFunc(strings.TrimPrefix(path, "spec"), func(r rune) bool { return strings.ContainsRune(".[]", r) })
}

// fieldAt returns the field at a path of an instance group, or of the cluster if group is empty.
func (s Spec) fieldAt(group, path string) Field {
	f := s.Cluster
	for _, g := range s.Groups {
		if g.Name == group {
			f = g.Spec
		}
	}

	for _, key := range keys(path) {
		items := f.Items()
		index, err := strconv.Atoi(key)
		if err == nil && index < len(items) {
			f = items[index]
		} else {
			f = f.At(key)
		}
	}

	return f
}

// With returns the spec as it is after some edits. The receiver does not change.
func (s Spec) With(edits ...Edit) Spec {
	s.Groups = slices.Clone(s.Groups)
	for _, e := range edits {
		if e.Group == "" {
			s.Cluster = Field{Path: "spec", node: withValue(s.Cluster.node, keys(e.Path), e.value)}
		}
		for i, g := range s.Groups {
			if e.Group != "" && g.Name == e.Group {
				s.Groups[i].Spec = Field{Path: "spec", node: withValue(g.Spec.node, keys(e.Path), e.value)}
			}
		}
	}

	return s
}

// withValue returns a node that has a value below it. It copies the nodes on the way there, since YAML's aliases share them.
func withValue(n *yaml.Node, keys []string, value *yaml.Node) *yaml.Node {
	if len(keys) == 0 {
		return value
	}

	index, err := strconv.Atoi(keys[0])
	if err == nil && n != nil && n.Kind == yaml.SequenceNode && index < len(n.Content) {
		list := &yaml.Node{Kind: yaml.SequenceNode, Content: slices.Clone(n.Content)}
		list.Content[index] = withValue(unalias(n.Content[index]), keys[1:], value)
		return list
	}

	object := &yaml.Node{Kind: yaml.MappingNode}
	for key, f := range NewField(n).Entries() {
		if key != keys[0] {
			object.Content = append(object.Content, scalar(key), f.node)
		}
	}
	child := withValue(lookUpMappingValue(n, keys[0]), keys[1:], value)
	if child != nil {
		object.Content = append(object.Content, scalar(keys[0]), child)
	}

	return object
}
