package drift

import (
	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
)

// OfNodeSettings returns a change for each setting that a person has made on nodes. No preview lists these: they go with the nodes.
func OfNodeSettings(settings []audit.NodeSetting) (all []Change) {
	for _, s := range settings {
		if s.Writer != "" {
			continue
		}

		field := preview.Field{Name: s.Kind, Old: s.Name()}
		resource := preview.Resource{Action: preview.Modify, Type: s.Kind, Name: s.Name(), Fields: []preview.Field{field}}
		all = append(all, Change{Resource: resource, Field: field, Effect: Removes, Text: "lose it with the nodes", NodeSetting: &s})
	}

	return all
}

// editForNodes returns the edit that gives a setting to the new nodes of its instance group.
func editForNodes(s audit.NodeSetting) (_ Edit, ok bool) {
	return Edit{group: s.Group, set: []string{s.Assignment()}}, s.Assignment() != ""
}
