package spec

import (
	"bytes"
	"errors"
	"io"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Document is one of the YAML documents of a file, byte for byte.
type Document struct {
	// Line is the document's first line in the file, counted from 1.
	Line int
	Data []byte
}

// Documents splits a file at its --- lines. Documents of only comments and blank lines are left out. A --- line with
// content, and whatever follows a ... line, stay with the preceding document, where a parser refuses them.
func Documents(data []byte) []Document {
	var docs []Document
	current := Document{Line: 1}
	line := 0
	flush := func() {
		if !hasOnlyCommentsAndBlanks(current.Data) {
			docs = append(docs, current)
		}
	}
	for text := range bytes.Lines(data) {
		line++
		if rest, ok := bytes.CutPrefix(text, []byte("---")); ok && isSeparatorRest(rest) {
			flush()
			current = Document{Line: line + 1}
			continue
		}
		current.Data = append(current.Data, text...)
	}
	flush()
	return docs
}

// isSeparatorRest reports whether only blanks or a comment follow a separator.
func isSeparatorRest(rest []byte) bool {
	text := strings.TrimRight(string(rest), " \t\r\n")
	return text == "" || strings.HasPrefix(strings.TrimLeft(text, " \t"), "#") && text[0] != '#'
}

func hasOnlyCommentsAndBlanks(data []byte) bool {
	for text := range bytes.Lines(data) {
		text = bytes.TrimSpace(text)
		if len(text) > 0 && text[0] != '#' {
			return false
		}
	}
	return true
}

// Objects returns the documents of a file as kOps stores them, a mapping each: those of a JSON array or of a List one by one,
// and what is written as JSON as YAML. A document that is YAML already stays as it is, byte for byte.
func Objects(data []byte) ([]Document, error) {
	var all []Document
	for _, d := range Documents(data) {
		var doc, second yaml.Node
		dec := yaml.NewDecoder(bytes.NewReader(d.Data))
		if err := catchPanic(func() error { return dec.Decode(&doc) }); err != nil || len(doc.Content) != 1 {
			all = append(all, d) // the caller's decoder reports the error
			continue
		}
		if err := catchPanic(func() error { return dec.Decode(&second) }); !errors.Is(err, io.EOF) {
			return nil, &Error{Line: d.Line, Msg: "unexpected content after the document that begins here; put --- on a line of its own between documents, or JSON objects into one array"}
		}
		root := doc.Content[0]
		items := itemsOf(root)
		if items == nil && isFlowStyle(root) {
			items = []*yaml.Node{root}
		}
		if items == nil {
			all = append(all, d)
			continue
		}
		for _, item := range items {
			object, err := encodeBlockStyle(item)
			if err != nil {
				return nil, &Error{Line: d.Line + item.Line - 1, Msg: err.Error()}
			}
			all = append(all, Document{Line: d.Line + item.Line - 1, Data: object})
		}
	}
	return all, nil
}

// itemsOf returns the elements of an array or a List; nil if the document is neither.
func itemsOf(root *yaml.Node) []*yaml.Node {
	if root.Kind == yaml.SequenceNode {
		return root.Content
	}
	var items *yaml.Node
	isList := false
	for i := 0; i+1 < len(root.Content); i += 2 {
		switch key, value := root.Content[i].Value, root.Content[i+1]; key {
		case "kind":
			isList = value.Value == "List"
		case "items":
			items = value
		}
	}
	if !isList || items == nil {
		return nil
	}
	return items.Content
}

// encodeBlockStyle encodes a node as kOps does, with one line for each field.
func encodeBlockStyle(n *yaml.Node) ([]byte, error) {
	before, err := buildTree(n, new(maxNodes), nil)
	if err != nil {
		return nil, err
	}
	clearFlowStyle(n)
	var out bytes.Buffer
	enc := yaml.NewEncoder(&out)
	enc.SetIndent(2)
	enc.CompactSeqIndent()
	if err := catchPanic(func() error { return errors.Join(enc.Encode(n), enc.Close()) }); err != nil {
		return nil, err
	}
	after, _, err := parse(out.Bytes())
	if err != nil {
		return nil, err
	}
	if !equalTrees(before, after) {
		return nil, errors.New("cannot be written as YAML without changing it; write the document as YAML")
	}
	return out.Bytes(), nil
}

// clearFlowStyle removes braces, brackets and needless quotes from a tree. The quotes of "yes" and "off" are needed,
// because kOps reads YAML 1.1.
func clearFlowStyle(n *yaml.Node) {
	if n.Kind == yaml.ScalarNode && n.Decode(new(bool)) == nil {
		return
	}
	n.Style &^= yaml.FlowStyle | yaml.DoubleQuotedStyle
	for _, c := range n.Content {
		clearFlowStyle(c)
	}
}
