package preview

import (
	"errors"
	"regexp"
	"slices"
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
	// Unknown is the action below a heading that Muster does not know.
	Unknown Action = "change"

	prune    Action = "prune"
	withhold Action = "withhold"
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

// HasUnreadableField reports whether Muster does not understand a part of what kOps has printed of the resource.
func (r Resource) HasUnreadableField() bool {
	return slices.ContainsFunc(r.Fields, func(f Field) bool { return f.Unreadable })
}

// Result is a preview.
type Result struct {
	// Resources are those that the update would change.
	Resources []Resource
	// Prunable is what kOps would delete in addition with --prune.
	Prunable []Resource
	// Withheld are the resources that the update would modify but for a lifecycle override. kOps does not print their names.
	Withheld []Resource
	// Uncreated counts the resources that the update would create but for a lifecycle override. kOps prints nothing else of them.
	Uncreated int
	// Undigested are the images whose digests kOps cannot look up.
	Undigested []string
}

// sections are the headings of kOps's preview (v1.36.2:upup/pkg/fi/dryrun_target.go, PrintReport, and context.go, Render).
var sections = map[string]Action{
	"Will create resources:":               Create,
	"Will modify resources:":               Modify,
	"Items will be deleted during update:": Delete,

	"Items will be deleted only when the --prune flag is specified:": prune,
	"Object from different phase did not match, problems possible:":  withhold,
}

const (
	fieldIndent = "  \t"
	uncreated   = "Lifecycle set to ExistsAndWarnIfChanges and object was not found"
)

var (
	lastLine     = regexp.MustCompile(`(?m)^(Must specify --yes to apply changes|No changes need to be applied)\r?$`)
	logLine      = regexp.MustCompile(`^[IWEF]\d{4} \d\d:\d\d:\d\d\.\d+ `)
	resourceLine = regexp.MustCompile(`^  ([A-Z]\w*)/(.*)$`)
	deletionLine = regexp.MustCompile(`^  (\S+) +(.*)$`)
)

// Parse reads the output of `kops update cluster` without --yes. It drops no line of kOps's report: one that it does not understand
// becomes a field that is [Field.Unreadable], or a resource with the action [Unknown].
func Parse(output string) (result Result, _ error) {
	ends := lastLine.FindAllStringIndex(output, -1)
	if ends == nil {
		return result, errors.New("kops succeeded, but its output is not a preview")
	}

	var p parser
	for line := range strings.Lines(output[:ends[len(ends)-1][0]]) {
		if !logLine.MatchString(line) {
			p.read(strings.TrimSuffix(line, "\n"))
		} else if strings.Contains(line, uncreated) {
			result.Uncreated++
		}
	}

	for _, e := range p.entries {
		r := e.resource()
		switch r.Action {
		case prune:
			result.Prunable = append(result.Prunable, r)
		case withhold:
			r.Action = Modify
			result.Withheld = append(result.Withheld, r)
		default:
			result.Resources = append(result.Resources, r)
		}
	}

	return result, nil
}

// A parser splits a report into the entries of its resources.
type parser struct {
	entries []entry
	section Action // empty outside the report
	inEntry bool   // the last entry is in this section
}

// An entry is a resource without its fields, and the lines below it.
type entry struct {
	Resource
	lines []string
}

func (p *parser) read(line string) {
	heading := resourceLine.FindStringSubmatch(line)
	if p.section == Delete || p.section == prune {
		heading = deletionLine.FindStringSubmatch(line)
	}

	next, isSection := sections[line]
	continuesValue := p.section == Create && !strings.HasSuffix(line, ":") // a new resource's value may have several lines

	switch {
	case isSection:
		p.section, p.inEntry = next, false
	case heading != nil:
		if p.section == "" {
			p.section = Unknown
		}
		p.beginEntry(heading[1], strings.TrimSpace(heading[2]))
	case line == "" && p.section == withhold:
		p.section = ""
	case line == "", p.section == "":
	case p.inEntry && (strings.HasPrefix(line, " ") || continuesValue):
		last := &p.entries[len(p.entries)-1]
		last.lines = append(last.lines, line)
	default:
		p.section = Unknown
		p.beginEntry("Unknown", "lines")
	}
}

func (p *parser) beginEntry(task, name string) {
	p.entries = append(p.entries, entry{Action: p.section, Type: task, Name: name})
	p.inEntry = true
}

// resource returns the entry with its fields. A field's first line has its name, and the others have spaces in its place.
func (e entry) resource() Resource {
	var names []string
	var values [][]string
	for _, line := range e.lines {
		rest, isField := strings.CutPrefix(line, fieldIndent)
		name, value, hasValue := strings.Cut(rest, "\t")
		name = strings.TrimSpace(name)
		last := len(values) - 1

		switch {
		case isField && name != "" && hasValue:
			names, values = append(names, name), append(values, []string{value})
		case isField && name != "":
			names, values = append(names, name), append(values, nil)
		case isField && last >= 0:
			values[last] = append(values[last], value)
		case e.Action == Create && last >= 0:
			values[last] = append(values[last], line)
		case !e.HasUnreadableField():
			e.Fields = append(e.Fields, Field{Unreadable: true})
		}
	}

	for i, name := range names {
		switch {
		case e.Action == Create:
			e.Fields = append(e.Fields, Field{Name: name, New: strings.TrimSpace(strings.Join(values[i], "\n"))})
		case isDiff(values[i]):
			e.Fields = append(e.Fields, Field{Name: name, Text: parseDiff(values[i])})
		default:
			e.Fields = append(e.Fields, parseValues(name, strings.TrimPrefix(strings.Join(values[i], "\n"), " ")))
		}
	}

	if len(e.Fields) == 0 && e.Action == Modify {
		e.Fields = []Field{{Unreadable: true}}
	}
	return e.Resource
}
