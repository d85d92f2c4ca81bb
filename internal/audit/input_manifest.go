package audit

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/addons"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

// Manifest holds fields of a kOps manifest that matter for leaving gossip but not for
// discovery.
type Manifest struct {
	// Spec has every field, for the checks of the upgrade.
	Spec kops.Spec

	Cilium bool
	// CiliumEtcd: Cilium has an etcd of its own on the control plane (spec.networking.cilium.etcdManaged).
	CiliumEtcd bool
	// Permissions are the fields that determine which IAM permissions nodes need.
	Permissions iam.Spec
	// ProtokubeRefs are the fields of the cluster and its groups that depend on
	// protokube: hooks, fileAssets and additionalUserData. Sorted.
	ProtokubeRefs []string
	// Agents are the instance groups whose hooks install muster-agent, with "" for the cluster's hooks.
	Agents []string
}

// hasAgent reports whether the workers of an instance group run muster-agent.
func (m Manifest) hasAgent(group string) bool {
	return slices.Contains(m.Agents, "") || slices.Contains(m.Agents, group)
}

// ReadManifest reads a manifest that [cluster.Parse] has accepted. It ignores unknown
// fields.
func ReadManifest(data []byte) (m Manifest, err error) {
	objects, err := cluster.Objects(data)
	if err != nil {
		return m, err
	}
	for _, n := range objects {
		if err := m.addObject(n); err != nil {
			return m, fmt.Errorf("read the manifest: %s", summarizeYAMLError(err))
		}
	}
	m.Spec = kops.NewSpec(objects)
	slices.Sort(m.ProtokubeRefs)
	m.Permissions, err = iam.ReadSpec(data)
	return m, err
}

// addObject adds a Cluster or an InstanceGroup. Add-on objects may have fields of the same names
// and other types.
func (m *Manifest) addObject(n *yaml.Node) error {
	var head struct {
		Kind string `yaml:"kind"`
	}
	if n.Decode(&head) != nil || head.Kind != cluster.KindCluster && head.Kind != cluster.KindGroup {
		return nil
	}
	var doc document
	if err := n.Decode(&doc); err != nil {
		return err
	}
	m.recordFeaturesOfDocument(doc)
	return nil
}

// document is a Cluster or an InstanceGroup.
type document struct {
	Kind     string `yaml:"kind"`
	Metadata struct {
		Name string `yaml:"name"`
	} `yaml:"metadata"`
	Spec struct {
		Networking map[string]yaml.Node `yaml:"networking"`
		Hooks      []yaml.Node          `yaml:"hooks"`
		FileAssets []yaml.Node          `yaml:"fileAssets"`
		UserData   []yaml.Node          `yaml:"additionalUserData"`
	} `yaml:"spec"`
}

// recordFeaturesOfDocument notes in m whether d uses Cilium, muster-agent or protokube.
func (m *Manifest) recordFeaturesOfDocument(d document) {
	network, cilium := d.Spec.Networking["cilium"]
	var own struct {
		Etcd bool `yaml:"etcdManaged"`
	}
	m.CiliumEtcd = m.CiliumEtcd || cilium && network.Decode(&own) == nil && own.Etcd
	m.Cilium = m.Cilium || cilium
	where, group := "the cluster", ""
	if d.Kind == "InstanceGroup" {
		where, group = "group "+d.Metadata.Name, d.Metadata.Name
	}
	for _, n := range d.Spec.Hooks {
		var hook struct{ Name string }
		if n.Decode(&hook) == nil && hook.Name == "muster-agent" {
			m.Agents = append(m.Agents, group)
		}
	}
	for what, nodes := range map[string][]yaml.Node{"hooks": d.Spec.Hooks, "fileAssets": d.Spec.FileAssets, "additionalUserData": d.Spec.UserData} {
		for i := range nodes {
			if dependsOnProtokube(&nodes[i]) {
				m.ProtokubeRefs = append(m.ProtokubeRefs, "spec."+what+" of "+where)
				break
			}
		}
	}
}

// dependsOnProtokube reports whether a hook, a file asset or a part of the user data mentions protokube where its absence matters.
func dependsOnProtokube(entry *yaml.Node) bool {
	var fields map[string]yaml.Node
	if entry.Decode(&fields) != nil {
		return mentionsProtokube(entry)
	}
	if name := fields["name"].Value; name == "protokube" || name == "protokube.service" {
		return true // a hook of this name replaces or disables the unit
	}
	for key, value := range fields {
		if key != "name" && key != "before" && mentionsProtokube(&value) {
			return true
		}
	}
	return false
}

// inertLine matches a comment, and the settings of a systemd unit that have no effect if the unit that they name does not exist
// (systemd.unit(5)).
var inertLine = regexp.MustCompile(`(?m)^[ \t]*(#|(Before|After|Wants)[ \t]*=).*$`)

// mentionsProtokube reports whether a scalar of a YAML tree mentions protokube, other than in an [inertLine].
func mentionsProtokube(n *yaml.Node) bool {
	if n.Kind == yaml.ScalarNode {
		return strings.Contains(inertLine.ReplaceAllString(n.Value, ""), "protokube")
	}
	return slices.ContainsFunc(n.Content, mentionsProtokube)
}

// summarizeYAMLError returns the first problem of a YAML error, without Go types.
func summarizeYAMLError(err error) string {
	text := strings.TrimPrefix(err.Error(), "yaml: ")
	if typeErr, ok := errors.AsType[*yaml.TypeError](err); ok && len(typeErr.Errors) > 0 {
		text, _, _ = strings.Cut(typeErr.Errors[0], " in type ")
	}
	text, _, _ = strings.Cut(text, "\n")
	return text
}

// Addons returns what the audit needs to know of the entries of a bootstrap channel. The result is not nil.
func Addons(channel []addons.Addon) []Addon {
	return lists.Map(channel, func(a addons.Addon) Addon { return Addon{Name: a.Name, Empty: a.Empty()} })
}
