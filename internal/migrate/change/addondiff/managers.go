package addondiff

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// A manager is an entry of metadata.managedFields, at one field of the object (Kubernetes's reference, "Server-Side Apply").
type manager struct {
	name, subresource string
	// below has the parts of the field that it has written: f:KEY for a member of a map, k:{KEYS} for an item of a list, and a dot for
	// the field itself. It is empty if the field is written as a whole.
	below map[string]any
}

// managers are those that have written a field, or a part of it.
type managers []manager

func managersOf(o Object) (all managers) {
	entries, _ := o.at("metadata", "managedFields").([]any)
	for _, entry := range entries {
		e, _ := entry.(map[string]any)
		below, _ := e["fieldsV1"].(map[string]any)
		if m := (manager{Object(e).text("manager"), Object(e).text("subresource"), below}); m.subresource != "status" {
			all = append(all, m)
		}
	}
	return all
}

func (m manager) isKops() bool { return m.name == "kops" }

// isTakenOver reports whether kOps makes the manager's fields its own before it applies a manifest.
func (m manager) isTakenOver() bool {
	return m.isKops() || m.name == "kubectl-edit" || m.name == "kubectl-client-side-apply"
}

var (
	// controllers write a field again after kOps has overwritten it. Muster's own changes are among them.
	controllers = regexp.MustCompile(`(?i)controller|operator|autoscaler|injector|nanny|^(kube-|vpa|keda|karpenter|cilium-|calico-|cert-manager|muster$)`)
	// deployers only write what a person has told them to.
	deployers = []string{"argocd-controller", "argocd-application-controller", "helm-controller", "kustomize-controller"}
)

// isPerson reports whether the manager may be a tool with which a person has made an edit. One that is not known counts as such.
func (m manager) isPerson() bool {
	if m.subresource == "scale" {
		return strings.HasPrefix(m.name, "kubectl")
	}
	return !m.isKops() && (!controllers.MatchString(m.name) || slices.Contains(deployers, m.name))
}

func (all managers) includeKops() bool { return slices.ContainsFunc(all, manager.isKops) }

// writeAsAWhole reports whether the API server merges no parts of the field.
func (all managers) writeAsAWhole() bool {
	return len(all) > 0 && !slices.ContainsFunc(all, func(m manager) bool { return len(m.below) > 0 })
}

// ofMember returns the managers of a member of a map.
func (all managers) ofMember(key string) (found managers) {
	for _, m := range all {
		if below, ok := m.below["f:"+key].(map[string]any); ok {
			found = append(found, manager{m.name, m.subresource, below})
		}
	}
	return found
}

// ofItems returns the fields that identify the items of a list, and the managers of each item, by its [keyOf]. Both are nil unless the
// API server merges the list by such fields.
func (all managers) ofItems() (keys []string, found map[string]managers) {
	for _, m := range all {
		for part, below := range m.below {
			var item map[string]any
			if text, isItem := strings.CutPrefix(part, "k:"); !isItem || json.Unmarshal([]byte(text), &item) != nil {
				continue
			}
			if found == nil {
				keys, found = slices.Sorted(maps.Keys(item)), map[string]managers{}
			}
			below, _ := below.(map[string]any)
			found[keyOf(item, keys)] = append(found[keyOf(item, keys)], manager{m.name, m.subresource, below})
		}
	}
	return keys, found
}
