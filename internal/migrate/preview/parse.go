package preview

import (
	"errors"
	"strings"

	"github.com/muster-dev/muster/internal/lists"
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
	Fields []Field
}

// Address returns the type and the name, as kOps's preview and --allow-change have them.
func (r Resource) Address() string { return r.Type + "/" + r.Name }

// Field returns the field with a name; the zero value if the preview does not list it.
func (r Resource) Field(name string) Field {
	f, _ := lists.Find(r.Fields, func(f Field) bool { return f.Name == name })
	return f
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
			if len(all) > 0 {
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
		f := Field{Name: name, New: strings.TrimSpace(text)}
		if old, now, changed := strings.Cut(text, " -> "); changed && r.Action == Modify {
			f.Old, f.New = strings.TrimSpace(old), strings.TrimSpace(now)
		}
		r.Fields = append(r.Fields, f)
		return
	}
	if len(r.Fields) == 0 {
		return
	}
	last := &r.Fields[len(r.Fields)-1]
	if removed, ok := strings.CutPrefix(text, "- "); ok {
		last.Removed = append(last.Removed, removed)
	} else if added, ok := strings.CutPrefix(text, "+ "); ok {
		last.Added = append(last.Added, added)
	}
}
