// Package strictyaml reads hand-written YAML files. An unknown field and a second document are errors, since ignoring
// them would hide a mistake. Each error names its line and field, and no Go type.
//
// The library's KnownFields finds the mistakes. The walk over the types only words them, because the library's own errors
// would be worse for an operator: they name Go types, and neither the path of a field nor the fields that are allowed.
//
// It is not for other tools' documents, such as kOps manifests, which have fields that Muster need not know.
package strictyaml

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"reflect"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
)

// ErrEmpty says that there is no document.
var ErrEmpty = errors.New("empty")

// Decode reads one document as a T, a non-recursive struct with yaml tags. what names the document in errors, such as
// "a node's configuration". The error has a line for each problem, which begins with "line N: " where that is known.
func Decode[T any](data []byte, what string) (T, error) {
	dec := yaml.NewDecoder(bytes.NewReader(data))
	dec.KnownFields(true)
	var v, none T
	err := dec.Decode(&v)
	types := (*yaml.TypeError)(nil)
	switch {
	case errors.Is(err, io.EOF):
		return none, ErrEmpty
	case errors.As(err, &types):
		return none, explainTypeError(data, reflect.TypeFor[T](), what, types)
	case err != nil:
		return none, syntaxError(err)
	}
	for {
		var next yaml.Node
		err := dec.Decode(&next)
		switch {
		case errors.Is(err, io.EOF):
			return v, nil
		case err != nil:
			return none, syntaxError(err)
		case next.Content[0].ShortTag() != nullTag:
			return none, fmt.Errorf("line %d: a second document; %s must be a single document, so remove the --- and what follows it", next.Content[0].Line, what)
		}
	}
}

const nullTag = "!!null"

// syntaxError rewords the parser's error for users.
func syntaxError(err error) error {
	text := strings.TrimPrefix(humanize.JoinedErrors(err), "yaml: ")
	where := ""
	if line, rest, ok := strings.Cut(text, ": "); ok && strings.HasPrefix(line, "line ") {
		where, text = line+": ", rest
	}
	return fmt.Errorf("%snot YAML: %s; check the indentation and quotes", where, humanize.YAMLProblem(text))
}

// explainTypeError describes why a document does not decode into t. The decoder's own error has lines but no field
// names, and mentions Go types.
func explainTypeError(data []byte, t reflect.Type, what string, types *yaml.TypeError) error {
	var doc yaml.Node
	if err := yaml.Unmarshal(data, &doc); err != nil {
		return syntaxError(err)
	}
	root := doc.Content[0]
	if root.Kind != yaml.MappingNode {
		return fmt.Errorf("line %d: %s is not %s; write lines of FIELD: VALUE, with %s", root.Line, describeNode(root), what, strings.Join(fieldsOf(t).names, ", "))
	}
	errs := lists.Map(checkNode(root, t, ""), errors.New)
	if len(errs) == 0 {
		return errors.New(strings.ReplaceAll(strings.Join(types.Errors, "; "), "\n", " "))
	}
	return errors.Join(errs...)
}

// checkNode returns the problems of decoding n into t. It terminates even with cyclic aliases, because t is not
// recursive. at is the node's path, such as services[0].name.
func checkNode(n *yaml.Node, t reflect.Type, at string) (problems []string) {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	want := describeScalarType(t)
	switch {
	case n.ShortTag() == nullTag: // not set
	case want != "":
		if n.Kind != yaml.ScalarNode || n.Decode(reflect.New(t).Interface()) != nil {
			problems = append(problems, fmt.Sprintf("line %d: %s: %s is not %s", n.Line, at, describeNode(n), want))
		}
	case t.Kind() == reflect.Slice && n.Kind == yaml.SequenceNode:
		for i, item := range n.Content {
			problems = append(problems, checkNode(item, t.Elem(), fmt.Sprintf("%s[%d]", at, i))...)
		}
	case t.Kind() == reflect.Slice:
		problems = append(problems, fmt.Sprintf("line %d: %s: %s is not a list; write [...], or lines that begin with -", n.Line, at, describeNode(n)))
	case n.Kind == yaml.MappingNode:
		problems = checkFields(n, t, at)
	default:
		problems = append(problems, fmt.Sprintf("line %d: %s: %s is not a mapping; write FIELD: VALUE below it, with %s", n.Line, at, describeNode(n), strings.Join(fieldsOf(t).names, ", ")))
	}
	return problems
}

// checkFields returns the problems of decoding mapping n, at path at, into struct t, such as unknown fields.
func checkFields(n *yaml.Node, t reflect.Type, at string) (problems []string) {
	fields := fieldsOf(t)
	first := make(map[string]int)
	in, below := "", ""
	if at != "" {
		in, below = at+": ", at+"."
	}
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		if key.ShortTag() == "!!merge" {
			continue
		}
		if line, twice := first[key.Value]; twice {
			problems = append(problems, fmt.Sprintf("line %d: %sfield %q appears twice, first on line %d; remove one", key.Line, in, key.Value, line))
			continue
		}
		first[key.Value] = key.Line
		if field, ok := fields.types[key.Value]; ok {
			problems = append(problems, checkNode(value, field, below+key.Value)...)
			continue
		}
		advice := "want one of " + strings.Join(fields.names, ", ")
		for _, name := range fields.names {
			if strings.EqualFold(name, key.Value) {
				advice = "write " + name
			}
		}
		problems = append(problems, fmt.Sprintf("line %d: %sunknown field %q; %s", key.Line, in, key.Value, advice))
	}
	return problems
}

// fields are those of a struct as they are called in YAML.
type fields struct {
	names []string // in order
	types map[string]reflect.Type
}

// fieldsOf returns the YAML names and the types of the exported fields of struct t.
func fieldsOf(t reflect.Type) fields {
	all := fields{types: make(map[string]reflect.Type)}
	for f := range t.Fields() {
		if !f.IsExported() {
			continue
		}
		name, _, _ := strings.Cut(f.Tag.Get("yaml"), ",")
		all.names = append(all.names, name)
		all.types[name] = f.Type
	}
	return all
}

// describeScalarType describes a valid value of t; it returns "" for lists and mappings.
func describeScalarType(t reflect.Type) string {
	if t.Kind() == reflect.Struct && t.NumField() == 1 && t.Field(0).Anonymous {
		t = t.Field(0).Type // a wrapper
	}
	switch t {
	case reflect.TypeFor[netip.AddrPort]():
		return "an ADDRESS:PORT, such as 10.0.0.1:6443 or [fd00::1]:6443"
	case reflect.TypeFor[netip.Prefix]():
		return "a network, such as 10.0.0.0/24, or 10.0.0.1/32 for one address"
	}
	switch t.Kind() {
	case reflect.Bool:
		return "true or false"
	case reflect.Uint16:
		return "a number from 0 to 65535"
	case reflect.Int:
		return "a whole number"
	case reflect.Slice, reflect.Struct:
		return ""
	default:
		return "a single value"
	}
}

// describeNode names a YAML value for an error message: "a mapping", "a list", or the quoted scalar.
func describeNode(n *yaml.Node) string {
	switch n.Kind {
	case yaml.MappingNode:
		return "a mapping"
	case yaml.SequenceNode:
		return "a list"
	default:
		return strconv.Quote(n.Value[:min(len(n.Value), 100)])
	}
}
