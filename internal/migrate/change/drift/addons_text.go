package drift

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/redact"
)

// describeLostEdit continues "an update would".
func describeLostEdit(e addondiff.Edit) string {
	switch {
	case len(e.Path) == 0 && e.WithObject:
		return "delete it, because it was made by hand and has the labels of an add-on"
	case len(e.Path) == 0:
		return "create it again, although it was deleted in the cluster"
	}
	today, next := e.Today, e.Next
	if a, b := linesOfText(today), linesOfText(e.Original); len(a)+len(b) > 2 && !slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b))) {
		today, next = onlyIn(a, b), onlyIn(b, a)
	}
	text := "an edit of " + e.Path.String() + " in the cluster" + describeChange(describeField(e, today), describeField(e, next))
	if e.WithObject {
		return "delete it, and with it " + text
	}
	return "undo " + text
}

func linesOfText(value any) []string {
	text, _ := value.(string)
	return lists.Map(addondiff.Lines(text), strings.TrimSpace)
}

// onlyIn returns the lines of a text that another lacks, or has less often.
func onlyIn(lines, others []string) string {
	others = slices.Clone(others)
	return strings.Join(slices.DeleteFunc(slices.Clone(lines), func(line string) bool {
		i := slices.Index(others, line)
		if i >= 0 {
			others = slices.Delete(others, i, i+1)
		}
		return i >= 0
	}), "\n") + "\n"
}

const notShown = "(not shown)"

// describeField returns a value of an edit on one line.
func describeField(e addondiff.Edit, value any) string {
	switch text := describeMember(e, e.Path, value); {
	case text == "":
		return "nothing"
	case e.Object.Kind == "Secret":
		return notShown
	default:
		return humanize.Clip(text, maxValue)
	}
}

func describeMember(e addondiff.Edit, path addondiff.Path, value any) string {
	switch value := value.(type) {
	case nil:
		return ""
	case []any:
		return strings.Join(lists.Map(value, func(item any) string { return describeMember(e, path, item) }), ", ")
	case map[string]any:
		if name, ok := value["name"].(string); ok && !strings.HasPrefix(path.Last(), "[") {
			path = slices.Concat(path, []string{"[" + name + "]"})
		}
		return "{" + strings.Join(lists.Map(slices.Sorted(maps.Keys(value)), func(key string) string {
			return key + ": " + cmp.Or(describeMember(e, slices.Concat(path, []string{key}), value[key]), "nothing")
		}), ", ") + "}"
	case string:
		return describeString(e.Object, path, value)
	}
	return fmt.Sprint(value)
}

var (
	// freeText are the keys below which a field can have any text of the operator's. Kubernetes gives the others a meaning.
	freeText = []string{"annotations", "args", "binaryData", "command", "data", "env", "httpHeaders", "parameters"}
	// corefileSecret matches the lines with which a plugin of CoreDNS is given credentials.
	corefileSecret = regexp.MustCompile(`(?i)secret|token|passw|credential|access_key|tsig|dsn|[\w+/=-]{32}`)
)

// describeString returns a text as far as it is known to have no secret.
func describeString(id addondiff.ID, path addondiff.Path, text string) string {
	key := path.Last()
	if key == "value" && len(path) > 1 { // that of a variable
		key = strings.Trim(path[len(path)-2], "[]")
	}
	isFree := path.Last() != "name" && !slices.Contains(path, "valueFrom") && slices.ContainsFunc(path, func(key string) bool { return slices.Contains(freeText, key) })
	isList := key == "args" || key == "command"
	if flag, value, isFlag := strings.Cut(text, "="); isList && isFlag && isFlagName(flag) {
		return flag + "=" + describeString(id, slices.Concat(path, []string{flag}), value)
	}
	switch lines := linesOfText(text); {
	case strings.HasSuffix(text, "\n") && len(lines) == 0:
		return ""
	case key == "Corefile":
		return `"` + strings.Join(lists.Map(lines, describeCorefileLine), " ") + `"`
	case strings.Contains(text, "\n"):
		return describeLines(lines)
	case text == "":
		return `""`
	case !isFree, isList && isFlagName(text), !secretKey.MatchString(key) && (plainValue.MatchString(text) || word.MatchString(text) && isPublic(key)):
		return redact.Text(shortenDigests(text))
	}
	return notShown
}

var isFlagName = regexp.MustCompile(`^--?[a-z][a-z0-9.-]{0,60}$`).MatchString

// isPublic reports whether a key, a flag or a variable is known not to have a credential.
func isPublic(key string) bool {
	for _, s := range addonSections {
		if s.fields[key] != "" {
			return true
		}
	}
	return publicKey.MatchString(key)
}

func describeCorefileLine(line string) string {
	if directive, _, _ := strings.Cut(line, " "); corefileSecret.MatchString(line) && word.MatchString(directive) && len(directive) < len("aws_access_key_id") {
		return directive + " " + notShown
	} else if corefileSecret.MatchString(line) {
		return notShown
	}
	return redact.Text(line)
}
