package specchange

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/plan/kopshook"
)

// YAML returns the changes as parts of manifests, with comments that say where each belongs.
func (c Changes) YAML() (string, error) {
	var documents []string
	for _, o := range c.merged() {
		document, err := o.renderYAML(c.Cluster)
		if err != nil {
			return "", err
		}
		documents = append(documents, document)
	}
	return strings.Join(documents, "---\n") + c.pendingComments(), nil
}

// mergedObject is a change that is the same in several instance groups.
type mergedObject struct {
	Object
	groups []string // empty for the cluster
}

// merged returns the cluster's change first, and equal changes of instance groups once.
func (c Changes) merged() (all []mergedObject) {
	for _, o := range c.Objects {
		group := o.Group
		o.Group = ""
		switch i := slices.IndexFunc(all, func(m mergedObject) bool { return m.groups != nil && reflect.DeepEqual(m.Object, o) }); {
		case group == "":
			all = slices.Insert(all, 0, mergedObject{Object: o})
		case i < 0:
			all = append(all, mergedObject{o, []string{group}})
		default:
			all[i].groups = append(all[i].groups, group)
		}
	}
	return all
}

// pendingComments returns a "# Not shown" comment line for each spec change whose content is not known.
func (c Changes) pendingComments() string {
	var b strings.Builder
	for _, text := range c.Pending {
		fmt.Fprintf(&b, "# Not shown: %s\n", text)
	}
	return b.String()
}

func (o mergedObject) renderYAML(clusterName string) (string, error) {
	var b strings.Builder
	if o.groups == nil {
		fmt.Fprintf(&b, "# Cluster %s\n", clusterName)
	}
	for _, group := range o.groups {
		fmt.Fprintf(&b, "# InstanceGroup %s\n", group)
	}
	for _, e := range o.Remove {
		fmt.Fprintf(&b, "# Remove the entry named %s from spec.%s.\n", e.Name, e.List)
	}
	for _, it := range o.Delete {
		fmt.Fprintf(&b, "# Remove %s from spec.%s, if it is there.\n", it, it.List)
	}
	root := map[string]any{}
	for _, f := range o.Set {
		switch keys := f.keys(); {
		case f.Value == nil:
			fmt.Fprintf(&b, "# Remove %s.\n", f.Path)
		case keys == nil:
			fmt.Fprintf(&b, "# %s\n", f.instruction())
		default:
			if _, isList := f.Value.([]any); isList {
				fmt.Fprintf(&b, "# Replace the whole list %s.\n", f.Path)
			}
			ensureNestedMap(root, keys[:len(keys)-1]...)[keys[len(keys)-1]] = f.Value
		}
	}
	added := slices.Concat(lists.Map(o.Add, func(e kopshook.Entry) Item { return Item{e.List, e.Fields} }), o.Append)
	if len(added) > 0 {
		b.WriteString("# Append these entries; keep those that the lists already have.\n")
	}
	for _, it := range added {
		list, _ := ensureNestedMap(root, "spec")[it.List].([]any)
		ensureNestedMap(root, "spec")[it.List] = append(list, it.Value)
	}
	if len(root) == 0 {
		return b.String(), nil
	}
	encoder := yaml.NewEncoder(&b)
	encoder.SetIndent(2)
	encoder.CompactSeqIndent()
	if err := encoder.Encode(root); err != nil {
		return "", err
	}
	err := encoder.Close()
	return b.String(), err
}

func ensureNestedMap(m map[string]any, keys ...string) map[string]any {
	for _, key := range keys {
		child, ok := m[key].(map[string]any)
		if !ok {
			child = map[string]any{}
			m[key] = child
		}
		m = child
	}
	return m
}
