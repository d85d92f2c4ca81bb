package cluster

import (
	_ "embed"
	"slices"
	"strings"
	"sync"

	"go.yaml.in/yaml/v3"
)

// fieldsText has all fields of kOps's v1alpha2, from the resource definitions of releases 1.16 to 1.37: fields that were
// dropped stay in the specs of old clusters. A name is followed by what the field holds in 1.35 and 1.36: [] is a list and *
// a mapping with any keys, each of what follows; then :text, :bool, :int, or the fields of a mapping in parentheses. Where
// nothing follows, anything is taken.
//
//go:embed fields.txt
var fieldsText string

// A form is a kind of YAML value, worded for error messages.
type form string

const (
	formMapping form = "a mapping"
	formList    form = "a list"
	formText    form = "text"
	formBool    form = "true or false"
	formNumber  form = "a number"
)

// A shape is the schema of a field. Nil allows any value.
type shape struct {
	form   form
	fields map[string]*shape // of a mapping; nil if it may have any key
	each   *shape            // of the values of a list, or of a mapping with any keys
}

// has reports whether the schema s is that of a mapping with a field of this name.
func (s *shape) has(name string) (ok bool) {
	if s != nil {
		_, ok = s.fields[name]
	}
	return ok
}

// documentShapes returns the shape of each kind of document.
var documentShapes = sync.OnceValue(func() map[string]*shape {
	words := strings.Fields(strings.NewReplacer("(", " ( ", ")", " ) ", "[]", " [] ", "*", " * ", ":", " :").Replace(fieldsText))
	all, _ := readShape(slices.Concat([]string{"("}, words, []string{")"}))
	return all.fields
})

// readShape parses one field's schema from words, such as :text, [] or a field list in (), and returns the other words.
func readShape(words []string) (s *shape, rest []string) {
	switch rest = words[1:]; words[0] {
	case ":text":
		s = &shape{form: formText}
	case ":bool":
		s = &shape{form: formBool}
	case ":int":
		s = &shape{form: formNumber}
	case "[]":
		s = &shape{form: formList}
		s.each, rest = readShape(rest)
	case "*":
		s = &shape{form: formMapping}
		s.each, rest = readShape(rest)
	case "(":
		s = &shape{form: formMapping, fields: map[string]*shape{}}
		for rest[0] != ")" {
			name := rest[0]
			s.fields[name], rest = readShape(rest[1:])
		}
		rest = rest[1:]
	default:
		rest = words
	}
	return s, rest
}

// formOf returns the kind of value that kOps parses n as.
func formOf(n *yaml.Node) form {
	switch tag := n.ShortTag(); {
	case n.Kind == yaml.MappingNode:
		return formMapping
	case n.Kind == yaml.SequenceNode:
		return formList
	case tag == "!!int", tag == "!!float":
		return formNumber
	case tag == "!!bool":
		return formBool
	case n.Style == 0 && n.Decode(new(bool)) == nil: // kOps reads YAML 1.1, in which yes, no, on and off are no text
		return formBool
	}
	return formText
}
