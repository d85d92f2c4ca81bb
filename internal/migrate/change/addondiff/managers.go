package addondiff

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// FieldManager is the name with which kOps applies add-ons.
const FieldManager = "kops"

// The managers whose fields kOps takes over.
const (
	kubectlEdit     = "kubectl-edit"
	clientSideApply = "kubectl-client-side-apply"
)

// A manager is an entry of metadata.managedFields, at one field of the object (Kubernetes's reference, "Server-Side Apply").
type manager struct {
	name, operation, subresource, apiVersion string
	// index is the entry's place in managedFields.
	index int
	// below has the parts of the field that it has written: f:KEY for a member of a map, k:{KEYS} for an item of a list, and a dot for
	// the field itself. It is empty if the field is written as a whole.
	below map[string]any
}

// managers are those that have written a field, or a part of it.
type managers []manager

func managersOf(o Object) (all managers) {
	entries, _ := o.at("metadata", "managedFields").([]any)
	for i, item := range entries {
		entry := Object(asMap(item))
		m := manager{
			name: entry.text("manager"), operation: entry.text("operation"), subresource: entry.text("subresource"),
			apiVersion: entry.APIVersion(), index: i, below: asMap(entry["fieldsV1"]),
		}
		if m.subresource != "status" {
			all = append(all, m)
		}
	}
	return all
}

func (m manager) isKops() bool { return m.name == FieldManager }

// isTakenOver reports whether kOps makes the manager's fields its own before it applies a manifest.
func (m manager) isTakenOver() bool {
	return m.isKops() || m.name == "kubectl-edit" || m.name == "kubectl-client-side-apply"
}

// isAnonymous reports whether the manager's name does not tell a person from an older kOps. The API server gives before-first-apply all
// fields of an object that is older than managedFields. Every command of kubectl 1.18 has one name, also the one that kOps ran.
func (m manager) isAnonymous() bool {
	isOldKubectl := m.name == "kubectl" && m.operation == "Update" && m.subresource == ""
	return isOldKubectl || m.name == "before-first-apply" || m.name == "ancient-changes"
}

var (
	// controllers write a field again after kOps has overwritten it. Muster's own changes are among them.
	controllers = regexp.MustCompile(`(?i)controller|operator|autoscaler|injector|nanny|` +
		`^(kube-|vpa|keda|karpenter|cilium-|calico-|cert-manager|cluster-proportional|channels$|protokube$|muster$)`)
	// deployers only write what a person has told them to.
	deployers = []string{"argocd-controller", "argocd-application-controller", "helm-controller", "kustomize-controller"}
)

// isPerson reports whether the manager may be a tool with which a person has made an edit. One that is not known counts as such.
func (m manager) isPerson() bool {
	if m.isKops() || m.isAnonymous() {
		return false
	}
	return !controllers.MatchString(m.name) || slices.Contains(deployers, m.name)
}

// ownsItem reports whether the manager keeps an item of a list in place. It does not if it has only written fields of the item.
func (m manager) ownsItem() bool {
	_, ownsItself := m.below["."]
	return ownsItself || len(m.below) == 0
}

// at returns the manager at a part of its field.
func (m manager) at(part any) manager {
	m.below = asMap(part)
	return m
}

func (all managers) includeKops() bool { return slices.ContainsFunc(all, manager.isKops) }

// writeAsAWhole reports whether the API server merges no parts of the field.
func (all managers) writeAsAWhole() bool {
	for _, m := range all {
		if len(m.below) > 0 {
			return false
		}
	}
	return len(all) > 0
}

// areTakenOver reports whether a field has managers, and is only kOps's once that has taken over.
func (all managers) areTakenOver() bool {
	for _, m := range all {
		if !m.isTakenOver() {
			return false // the field stays as long as one of its managers does
		}
	}
	return len(all) > 0
}

// owningItem returns those managers of an item that keep it in place.
func (all managers) owningItem() (owners managers) {
	for _, m := range all {
		if m.ownsItem() {
			owners = append(owners, m)
		}
	}
	return owners
}

// ofMember returns the managers of a member of a map.
func (all managers) ofMember(key string) (found managers) {
	for _, m := range all {
		part, hasMember := m.below["f:"+key]
		if hasMember {
			found = append(found, m.at(part))
		}
	}
	return found
}

// ofItems returns the fields that identify the items of a list, and the managers of each item, by its [keyOf]. There are no keys unless
// the API server merges the list by such fields.
func (all managers) ofItems() (keys []string, found map[string]managers) {
	found = map[string]managers{}
	for _, m := range all {
		for name, part := range m.below {
			var item map[string]any
			text, isItem := strings.CutPrefix(name, "k:")
			if !isItem || json.Unmarshal([]byte(text), &item) != nil {
				continue
			}

			if keys == nil {
				keys = slices.Sorted(maps.Keys(item))
			}
			key := keyOf(item, keys)
			found[key] = append(found[key], m.at(part))
		}
	}
	return keys, found
}

// usualKeys returns the fields that identify the items of a list that has no managers; nil if it is probably written as a whole.
func usualKeys(key string, list any) []string {
	_, isList := list.([]any)
	switch {
	case isList && key == "volumeMounts":
		return []string{"mountPath"}
	case isList && membersByName(list) != nil:
		return []string{"name"}
	}
	return nil
}
