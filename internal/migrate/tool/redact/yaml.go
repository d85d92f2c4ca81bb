package redact

import (
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"
)

const secretKeys = `(?i:\bsecret|password)`

var (
	secretKey      = regexp.MustCompile(secretKeys + `$`)
	secretKeyColon = regexp.MustCompile(`["']?[\w.-]*` + secretKeys + `["']?[ \t]*:[ \t]*`)
	// quotedValue may follow comments, a tag and an anchor.
	quotedValue = regexp.MustCompile(`^(?:\s|#.*\n|[!&]\S*\s)*(?:"(?:[^"\\]|\\(?s:.))*"|'(?:[^']|'')*')`)
	flowValue   = regexp.MustCompile(`^(?:\s#.*|[^,}\]])*`)
)

// secretValues returns where a text has the values of secret keys. The parser finds them in every spelling, aliases included.
// The search by pattern finds those in text that does not parse, in comments, and in files that a manifest embeds.
func secretValues(text string) []span {
	spans := secretValueSpansInParsedYAML(text)
	for _, at := range secretKeyColon.FindAllStringIndex(text, -1) {
		before := text[strings.LastIndexByte(text[:at[0]], '\n')+1 : at[0]]
		if !strings.HasSuffix(before, ":") { // as in the ARN of a secret
			spans = append(spans, valueAt(text, at[1], len(before), strings.Contains(before, "{")))
		}
	}
	return spans
}

// valueAt returns the extent of the value that begins at start. indent is that of its key; inFlow says that it is within braces.
func valueAt(text string, start, indent int, inFlow bool) span {
	rest := text[start:]
	if quoted := quotedValue.FindString(rest); quoted != "" {
		return span{start, start + len(quoted)}
	}
	if inFlow {
		return span{start, start + len(flowValue.FindString(rest))}
	}
	end := start
	for line := range strings.Lines(rest) {
		if end > start && strings.TrimSpace(line) != "" && len(line)-len(strings.TrimLeft(line, " ")) <= indent {
			break
		}
		end += len(line)
	}
	return span{start, end}
}

func secretValueSpansInParsedYAML(text string) (spans []span) {
	lines := lineStartOffsets(text)
	for decoder := yaml.NewDecoder(strings.NewReader(text)); ; {
		var doc yaml.Node
		if decoder.Decode(&doc) != nil {
			return spans
		}
		parents := make(map[*yaml.Node]*yaml.Node)
		for _, value := range secretNodes(&doc, parents) {
			parent := parents[value]
			if parent == nil || value.Value == "" || value.Line > len(lines) {
				continue
			}
			start := offsetOfColumn(text, lines[value.Line-1], value.Column)
			indent := min(parent.Column, parent.Content[0].Column) - 1
			spans = append(spans, valueAt(text, start, indent, parent.Style&yaml.FlowStyle != 0))
		}
	}
}

// secretNodes returns the values of secret keys below n, with aliases resolved, and records each node's parent.
func secretNodes(n *yaml.Node, parents map[*yaml.Node]*yaml.Node) (values []*yaml.Node) {
	for i, child := range n.Content {
		parents[child] = n
		if n.Kind == yaml.MappingNode && i%2 == 1 && secretKey.MatchString(resolveAlias(n.Content[i-1]).Value) {
			values = append(values, resolveAlias(child))
		}
		values = append(values, secretNodes(child, parents)...)
	}
	return values
}

func resolveAlias(n *yaml.Node) *yaml.Node {
	if n.Alias != nil {
		return n.Alias
	}
	return n
}

// lineBreak matches what the parser counts as one.
var lineBreak = regexp.MustCompile(`\r\n|[\r\n\x{85}\x{2028}\x{2029}]`)

func lineStartOffsets(text string) []int {
	offsets := []int{0}
	for _, at := range lineBreak.FindAllStringIndex(text, -1) {
		offsets = append(offsets, at[1])
	}
	return offsets
}

// offsetOfColumn returns the offset of a column, which counts characters from 1, in the line that begins at line.
func offsetOfColumn(text string, line, column int) int {
	for i := range text[line:] {
		if column--; column == 0 {
			return line + i
		}
	}
	return len(text)
}
