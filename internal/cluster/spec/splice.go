package spec

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// replacement is one replacement in the source.
type replacement struct {
	from, to int
	text     string
}

// source is a document's text and the offsets of its lines.
type source struct {
	data  []byte
	lines []int
	eol   string
}

func newSource(data []byte) *source {
	s := &source{data: data, lines: []int{0}, eol: "\n"}
	for i, b := range data {
		if b == '\n' {
			s.lines = append(s.lines, i+1)
		}
	}
	if bytes.Contains(data, []byte("\r\n")) {
		s.eol = "\r\n"
	}
	return s
}

// offset returns where a node begins. The library counts columns in characters.
func (s *source) offset(n *yaml.Node) int {
	if n.Line < 1 || n.Line > len(s.lines) {
		return len(s.data)
	}
	at := s.lines[n.Line-1]
	for range n.Column - 1 {
		_, size := utf8.DecodeRune(s.data[at:])
		at += size
	}
	return at
}

func (s *source) lineOf(offset int) int {
	line, found := slices.BinarySearch(s.lines, offset)
	if found {
		return line + 1
	}
	return line
}

// afterLine returns the offset of the next line.
func (s *source) afterLine(offset int) int {
	if i := bytes.IndexByte(s.data[offset:], '\n'); i >= 0 {
		return offset + i + 1
	}
	return len(s.data)
}

// indentOnly reports whether only spaces precede offset on its line.
func (s *source) indentOnly(offset int) bool {
	start := s.lines[s.lineOf(offset)-1]
	return len(bytes.TrimLeft(s.data[start:offset], " ")) == 0
}

// descend follows a path as far as the document has it.
func descend(n *yaml.Node, path Path) (at *yaml.Node, rest Path) {
	for ; len(path) > 0; path = path[1:] {
		child := childOf(n, path[0])
		if child == nil {
			break
		}
		n = child
	}
	return n, path
}

func childOf(n *yaml.Node, step Step) *yaml.Node {
	switch {
	case step.List && n.Kind == yaml.SequenceNode && step.Index >= 0 && step.Index < len(n.Content):
		return n.Content[step.Index]
	case !step.List && n.Kind == yaml.MappingNode:
		if i := keyIndex(n, step.Key); i >= 0 {
			return n.Content[i+1]
		}
	}
	return nil
}

// keyIndex returns the index of key in the Content of the mapping n, or -1.
func keyIndex(n *yaml.Node, key string) int {
	for i := 0; i+1 < len(n.Content); i += 2 {
		if n.Content[i].Value == key {
			return i
		}
	}
	return -1
}

// replacementFor returns the byte range and new text that make change c in the YAML source. c must be valid for it.
func (s *source) replacementFor(root *yaml.Node, c Change) (replacement, error) {
	at, rest := descend(root, c.path)
	if c.remove {
		parent, _ := descend(root, c.path[:len(c.path)-1])
		return s.removeEntry(root, parent, c.path)
	}
	if len(rest) > 0 && !isNull(at) && !isEmptyFlow(at) {
		// The first missing step becomes a new entry that contains the others.
		return s.insertEntry(at, rest[0], nest(rest[1:], c.value), c.path)
	}
	value := nest(rest, c.value)
	if text, ok := s.inlineText(at, value); ok {
		from, to, err := s.extent(at, 0)
		return replacement{from, to, text}, s.wrapAsManualEditError(err, c.path)
	}
	done := c.path[:len(c.path)-len(rest)]
	if len(done) == 0 {
		return replacement{}, s.errUnsupportedSyntax(c.path, at)
	}
	parent, _ := descend(root, done[:len(done)-1])
	return s.rewriteEntry(parent, done[len(done)-1], value, c.path)
}

// nest wraps a value in the mappings and lists of a path.
func nest(path Path, value any) any {
	for _, step := range slices.Backward(path) {
		if step.List {
			value = []any{value}
		} else {
			value = map[string]any{step.Key: value}
		}
	}
	return value
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

func isFlowStyle(n *yaml.Node) bool { return n.Style&yaml.FlowStyle != 0 }

// isEmptyFlow reports {} or [], which becomes block style with its first entry, as kOps writes it.
func isEmptyFlow(n *yaml.Node) bool { return isFlowStyle(n) && len(n.Content) == 0 }

// inlineText returns the text of a value that can replace a token on its line.
func (s *source) inlineText(old *yaml.Node, value any) (string, bool) {
	if old.Kind == yaml.MappingNode || old.Kind == yaml.SequenceNode {
		if !isFlowStyle(old) || isEmptyFlow(old) { // flow style stays flow style
			return "", false
		}
		return encodeFlowStyle(value)
	}
	if old.Kind != yaml.ScalarNode || old.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0 || isNull(old) && old.Value == "" {
		return "", false
	}
	var n yaml.Node
	if catchPanic(func() error { return n.Encode(value) }) != nil || n.Kind != yaml.ScalarNode {
		return "", false
	}
	if n.ShortTag() == "!!str" && old.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) != 0 {
		n.Style = old.Style & (yaml.SingleQuotedStyle | yaml.DoubleQuotedStyle)
	}
	return encodeOneLine(&n)
}

func encodeFlowStyle(value any) (yamlLine string, ok bool) {
	var n yaml.Node
	if catchPanic(func() error { return n.Encode(value) }) != nil {
		return "", false
	}
	n.Style |= yaml.FlowStyle
	return encodeOneLine(&n)
}

func encodeOneLine(n *yaml.Node) (yamlLine string, ok bool) {
	text, err := encodeYAML(n)
	text = strings.TrimSuffix(text, "\n")
	return text, err == nil && !strings.Contains(text, "\n")
}

func encodeYAML(v any) (string, error) {
	var b strings.Builder
	err := catchPanic(func() error {
		enc := yaml.NewEncoder(&b)
		enc.SetIndent(2)
		if err := enc.Encode(v); err != nil {
			return err
		}
		return enc.Close()
	})
	return b.String(), err
}

// renderEntry returns the indented lines of an entry of a mapping or a list.
func (s *source) renderEntry(step Step, value any, indent int) (string, error) {
	text, err := encodeYAML(nest(Path{step}, value))
	if err != nil {
		return "", err
	}
	var b strings.Builder
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		if line != "" {
			b.WriteString(strings.Repeat(" ", indent))
		}
		b.WriteString(line + s.eol)
	}
	return b.String(), nil
}

// insertEntry returns the text edit that adds value to parent, at the key or index in step. path is for errors.
func (s *source) insertEntry(parent *yaml.Node, step Step, value any, path Path) (replacement, error) {
	if parent.Kind == yaml.AliasNode || len(parent.Content) == 0 {
		return replacement{}, s.errUnsupportedSyntax(path, parent)
	}
	if isFlowStyle(parent) {
		return s.insertFlowEntry(parent, step, value, path)
	}
	// After the last entry that sorts before the new one, since kOps sorts, and after all of that entry's lines, so that
	// comments stay with their fields.
	last := parent.Content[len(parent.Content)-1]
	if !step.List {
		last = parent.Content[1]
		for i := 0; i+1 < len(parent.Content); i += 2 {
			if parent.Content[i].Value < step.Key {
				last = parent.Content[i+1]
			}
		}
	}
	_, end, err := s.extent(last, parent.Column-1)
	if err != nil {
		return replacement{}, s.wrapAsManualEditError(err, path)
	}
	text, err := s.renderEntry(step, value, parent.Column-1)
	if err != nil {
		return replacement{}, s.wrapAsManualEditError(err, path)
	}
	at := s.afterLine(end)
	if at == len(s.data) && at > 0 && s.data[at-1] != '\n' { // no newline at the end of the file
		return replacement{at, at, s.eol + strings.TrimSuffix(text, s.eol)}, nil
	}
	return replacement{at, at, text}, nil
}

// insertFlowEntry returns the text edit that appends value to parent, a mapping in braces or a list in brackets.
func (s *source) insertFlowEntry(parent *yaml.Node, step Step, value any, path Path) (replacement, error) {
	text, ok := encodeFlowStyle(nest(Path{step}, value))
	if !ok {
		return replacement{}, s.errUnsupportedSyntax(path, parent)
	}
	_, end, err := s.extent(parent.Content[len(parent.Content)-1], 0)
	if err != nil {
		return replacement{}, s.wrapAsManualEditError(err, path)
	}
	return replacement{end, end, ", " + text[1:len(text)-1]}, nil
}

// entryExtent returns where an entry of a mapping or a list begins and ends: from its key or dash to the last byte of its
// value.
func (s *source) entryExtent(parent *yaml.Node, step Step) (from, to int, err error) {
	var value *yaml.Node
	if step.List {
		value = parent.Content[step.Index]
		from = s.offset(value)
		dash := bytes.LastIndexByte(s.data[s.lines[value.Line-1]:from], '-')
		if dash < 0 {
			return 0, 0, fmt.Errorf("its dash is on another line")
		}
		from = s.lines[value.Line-1] + dash
	} else {
		i := keyIndex(parent, step.Key)
		value = parent.Content[i+1]
		from = s.offset(parent.Content[i])
		if isNull(value) && value.Value == "" {
			_, end, err := s.extent(parent.Content[i], 0)
			if err != nil {
				return 0, 0, err
			}
			colon := bytes.IndexByte(s.data[end:], ':')
			return from, end + colon + 1, nil
		}
	}
	_, to, err = s.extent(value, parent.Column-1)
	return from, to, err
}

// rewriteEntry replaces one entry, its lines and no others.
func (s *source) rewriteEntry(parent *yaml.Node, step Step, value any, path Path) (replacement, error) {
	if parent.Kind == yaml.AliasNode || isFlowStyle(parent) || step.List && step.Index == Append {
		return replacement{}, s.errUnsupportedSyntax(path, parent)
	}
	from, to, err := s.entryExtent(parent, step)
	if err != nil {
		return replacement{}, s.wrapAsManualEditError(err, path)
	}
	text, err := s.renderEntry(step, value, parent.Column-1)
	if err != nil {
		return replacement{}, s.wrapAsManualEditError(err, path)
	}
	return replacement{from, to, strings.TrimSpace(text)}, nil
}

// removeEntry deletes an entry's lines.
func (s *source) removeEntry(root, parent *yaml.Node, path Path) (replacement, error) {
	step := path[len(path)-1]
	if parent.Kind == yaml.AliasNode || isFlowStyle(parent) {
		return replacement{}, s.errUnsupportedSyntax(path, parent)
	}
	only := len(parent.Content) == 1 || parent.Kind == yaml.MappingNode && len(parent.Content) == 2
	if only {
		return s.removeOnlyEntry(root, parent, path)
	}
	from, to, err := s.entryExtent(parent, step)
	if err != nil {
		return replacement{}, s.wrapAsManualEditError(err, path)
	}
	if s.indentOnly(from) {
		return replacement{s.lines[s.lineOf(from)-1], s.afterLine(to), ""}, nil
	}
	// The first field of a list element shares the line of the dash: what follows, a comment or the second field, moves
	// there.
	if i := keyIndex(parent, step.Key); !step.List && i+2 < len(parent.Content) {
		at := s.afterLine(to)
		at += len(s.data[at:]) - len(bytes.TrimLeft(s.data[at:], " \r\n"))
		return replacement{from, at, ""}, nil
	}
	return replacement{}, s.errUnsupportedSyntax(path, parent)
}

// removeOnlyEntry removes the only entry of a mapping or a list, which becomes {} or []. Comments between its key and the entry
// stay.
func (s *source) removeOnlyEntry(root, parent *yaml.Node, path Path) (replacement, error) {
	if len(path) == 1 {
		return replacement{}, s.errUnsupportedSyntax(path, parent)
	}
	step, field := path[len(path)-1], path[len(path)-2]
	above, _ := descend(root, path[:len(path)-2])
	text, empty := " {}", any(map[string]any{})
	if step.List {
		text, empty = " []", []any{}
	}
	from, to, err := s.entryExtent(parent, step)
	if err != nil {
		return replacement{}, s.wrapAsManualEditError(err, path)
	}
	if field.List || isFlowStyle(above) || above.Kind != yaml.MappingNode || !s.indentOnly(from) {
		return s.rewriteEntry(above, field, empty, path)
	}
	_, key, err := s.extent(above.Content[keyIndex(above, field.Key)], 0)
	if err != nil {
		return replacement{}, s.wrapAsManualEditError(err, path)
	}
	colon := key + bytes.IndexByte(s.data[key:], ':') + 1
	between := s.data[colon:s.lines[s.lineOf(from)-1]]
	return replacement{colon, to, text + string(bytes.TrimRight(between, "\r\n"))}, nil
}

func (s *source) errUnsupportedSyntax(path Path, n *yaml.Node) error {
	return &Error{Path: path.String(), Line: n.Line, Msg: "uses YAML syntax that muster cannot edit; change it in an editor"}
}

func (s *source) wrapAsManualEditError(err error, path Path) error {
	if err == nil {
		return nil
	}
	return &Error{Path: path.String(), Msg: err.Error() + "; change it in an editor"}
}
