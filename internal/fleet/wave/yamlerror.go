package wave

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
)

// The YAML library reports these only as text, in terms of Go's types.
var (
	yamlLine     = regexp.MustCompile(`line (\d+): (.*)`)
	wrongType    = regexp.MustCompile(`^cannot unmarshal .* into (\S+)$`)
	unknownField = regexp.MustCompile(`^field (.*) not found in type `)
	tabIndent    = regexp.MustCompile(`(?m)^ *\t`)
)

// describeYAMLError returns the first thing that is wrong with a document, with its line.
func describeYAMLError(err error, doc string) string {
	// For a tab, the library names the line where the enclosing block begins, or none.
	if tab := tabIndent.FindStringIndex(doc); tab != nil {
		return fmt.Sprintf("line %d is indented with a tab, but YAML allows only spaces", 1+strings.Count(doc[:tab[0]], "\n"))
	}
	at := yamlLine.FindStringSubmatch(err.Error())
	if at == nil {
		return "invalid YAML: " + humanize.YAMLProblem(humanize.Line(strings.TrimPrefix(err.Error(), "yaml: ")))
	}
	n, _ := strconv.Atoi(at[1]) // 0 if it is too large
	lines := strings.Split(doc, "\n")
	if m := wrongType.FindStringSubmatch(at[2]); m != nil && n >= 1 && n <= len(lines) {
		return fmt.Sprintf("line %d: `%s`: want %s", n, humanize.Short(strings.TrimSpace(lines[n-1])), describeGoTypeInYAMLTerms(m[1]))
	}
	if m := unknownField.FindStringSubmatch(at[2]); m != nil {
		return fmt.Sprintf("line %d: unknown field %q", n, humanize.Short(m[1]))
	}
	return fmt.Sprintf("line %d: invalid YAML: %s", n, humanize.YAMLProblem(humanize.Line(at[2])))
}

func describeGoTypeInYAMLTerms(goType string) string {
	if strings.HasPrefix(goType, "[]") {
		return "a list"
	}
	scalars := map[string]string{"int": "a whole number, without quotes", "string": "a string", "wave.Hours": "a string"}
	return cmp.Or(scalars[goType], "a mapping")
}
