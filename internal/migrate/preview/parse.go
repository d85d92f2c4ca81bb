package preview

import (
	"errors"
	"strings"
)

// Action is what an update would do to a resource.
type Action string

// The actions.
const (
	Create Action = "create"
	Modify Action = "modify"
	Delete Action = "delete"
	// Prune is a deletion that an update makes only with --prune.
	Prune Action = "prune"
)

// Resource is a cloud resource or a file of the state store that an update would change.
type Resource struct {
	Action Action
	Type   string // kOps's name of the task, such as LaunchTemplate
	Name   string
	fields []field // of Modify only
}

// field is a changed field of a resource. Its lines may hold secrets.
type field struct {
	name           string
	value          string   // of a field that fits one line
	removed, added []string // of a text, without the leading - or +
}

// sections are the headings of kOps's preview (v1.36.2:upup/pkg/fi/dryrun_target.go, PrintReport).
var sections = map[string]Action{
	"Will create resources:":               Create,
	"Will modify resources:":               Modify,
	"Items will be deleted during update:": Delete,

	"Items will be deleted only when the --prune flag is specified:": Prune,
}

// Parse reads the output of `kops update cluster` without --yes.
func Parse(output string) (all []Resource, _ error) {
	var action Action
	for line := range strings.Lines(output) {
		line = strings.TrimRight(line, "\r\n")
		next, isHeading := sections[line]
		switch {
		case isHeading:
			action = next
		case line == "Must specify --yes to apply changes", line == "No changes need to be applied":
			return all, nil
		case strings.HasPrefix(line, "  \t"):
			if action == Modify && len(all) > 0 {
				all[len(all)-1].addLine(line[len("  \t"):])
			}
		case action != "" && strings.HasPrefix(line, "  ") && !strings.HasPrefix(line, "   "):
			all = append(all, parseResource(action, line[2:]))
		}
	}
	return nil, errors.New("kops succeeded, but its output is not a preview")
}

func parseResource(action Action, line string) Resource {
	separator := "/"
	if action == Delete || action == Prune {
		separator = " "
	}
	kind, name, _ := strings.Cut(line, separator)
	return Resource{Action: action, Type: kind, Name: strings.TrimSpace(name)}
}

// addLine adds a field, or a line of the last field's diff, which has spaces in place of a name.
func (r *Resource) addLine(line string) {
	name, text, _ := strings.Cut(line, "\t")
	if name = strings.TrimSpace(name); name != "" {
		r.fields = append(r.fields, field{name: name, value: text})
		return
	}
	if len(r.fields) == 0 {
		return
	}
	last := &r.fields[len(r.fields)-1]
	if removed, ok := strings.CutPrefix(text, "- "); ok {
		last.removed = append(last.removed, removed)
	} else if added, ok := strings.CutPrefix(text, "+ "); ok {
		last.added = append(last.added, added)
	}
}
