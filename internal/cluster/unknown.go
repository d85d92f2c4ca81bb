package cluster

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/humanize"
)

// UnknownField is a field that no kOps release has, or whose value is of the wrong kind.
type UnknownField struct {
	// File and Line locate the field.
	File string
	Line int
	// Group is the instance group that has it; empty for the cluster's spec.
	Group string
	// Path is the field: spec.topolgy.
	Path string
	// Nearest is the field of the same mapping that may have been meant; empty if none resembles it.
	Nearest string
	// Wants is the expected kind of value, such as "a list", if kOps has the field. kOps then fails to parse the whole
	// document.
	Wants string
}

// String says in one line what is wrong and what may have been meant.
func (u UnknownField) String() string { return u.SpecError().Error() }

// SpecError describes the field as an error in the manifest.
func (u UnknownField) SpecError() *SpecError {
	of := ""
	if u.Group != "" {
		of = fmt.Sprintf("instance group %q: ", u.Group)
	}
	text := of + "kOps has no field " + humanize.Short(u.Path)
	switch {
	case u.Wants != "":
		text = of + "kOps cannot read " + humanize.Short(u.Path) + "; write " + u.Wants + " there"
	case u.Nearest != "":
		text += "; did you mean " + u.Nearest + "?"
	}
	return &SpecError{File: u.File, Line: u.Line, Msg: text}
}

// maxUnknown limits how many unknown fields are listed for a manifest.
const maxUnknown = 100

// collectUnknownFields adds to c the fields of a document that kOps does not have.
func (r *reader) collectUnknownFields(c *Cluster, root field, kind, group string) {
	r.checkShape(c, root.node, documentShapes()[kind], UnknownField{Group: group})
}

// checkShape adds to c.Unknown the fields in n that do not fit the schema want. at has the group and the path so far.
func (r *reader) checkShape(c *Cluster, n *yaml.Node, want *shape, at UnknownField) {
	if n = resolve(n); n == nil || want == nil || len(c.Unknown) == maxUnknown {
		return
	}
	switch is := formOf(n); {
	case is != want.form:
		if at.Wants = string(want.form); want.form == formText && n.Kind == yaml.ScalarNode {
			at.Wants += " in quotes"
		}
		r.addUnknownField(c, at, n.Line)
	case is == formList:
		for i, item := range n.Content {
			below := at
			below.Path += fmt.Sprintf("[%d]", i)
			r.checkShape(c, item, want.each, below)
		}
	case is == formMapping:
		r.checkFieldShapes(c, n, want, at)
	}
}

// checkFieldShapes adds to c.Unknown the fields of mapping n that do not fit the schema want; at has the path of n.
func (r *reader) checkFieldShapes(c *Cluster, n *yaml.Node, want *shape, at UnknownField) {
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := resolve(n.Content[i]), n.Content[i+1]
		if key == nil || key.Kind != yaml.ScalarNode {
			continue
		}
		below := at
		below.Path = strings.TrimPrefix(at.Path+"."+key.Value, ".")
		switch next, has := want.fields[key.Value]; {
		case key.ShortTag() == "!!merge":
			for _, m := range r.mergedMappings(field{r: r}, value) {
				r.checkShape(c, m.node, want, at)
			}
		case want.fields == nil:
			r.checkShape(c, value, want.each, below)
		case has:
			r.checkShape(c, value, next, below)
		case at.Path == "" && value.Anchor != "": // it only defines an anchor for aliases
		case len(c.Unknown) < maxUnknown:
			below.Nearest = nearestFieldName(key.Value, want.fields)
			if want.fields["spec"].has(key.Value) {
				below.Nearest = "spec." + key.Value
			}
			r.addUnknownField(c, below, key.Line)
		}
	}
}

func (r *reader) addUnknownField(c *Cluster, u UnknownField, line int) {
	p, line := r.locateLine(line)
	u.File, u.Line = p.Name, line
	c.Unknown = append(c.Unknown, u)
}

// nearestFieldName returns the name with the smallest edit distance to word, or "" if none is close.
func nearestFieldName(word string, have map[string]*shape) string {
	if len(word) > 100 {
		return ""
	}
	best, least := "", len(word)/3+1
	for _, name := range slices.Sorted(maps.Keys(have)) {
		if d := humanize.Distance(strings.ToLower(word), strings.ToLower(name)); d < least {
			best, least = name, d
		}
	}
	return best
}

// Same reports whether two manifests have the same unknown field, whatever line it is on.
func (u UnknownField) Same(o UnknownField) bool { return u.Group == o.Group && u.Path == o.Path }
