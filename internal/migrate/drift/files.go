package drift

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/preview"
	"github.com/muster-dev/muster/internal/migrate/redact"
)

// completedSpec only records what an update has applied. Whatever differs in it has its effect through another resource.
const completedSpec = "cluster-completed.spec"

var imageDigest = regexp.MustCompile(`@sha256:[0-9a-f]{64}`)

// textEdit classifies the change of a file, or of a launch template's user data.
func (j judge) textEdit(r preview.Resource, f preview.Field) (Effect, string) {
	lost, gained := f.Diff()
	text := fmt.Sprintf("change %s: %s -> %s", f.Name, describeLines(lost), describeLines(gained))
	switch {
	case r.Name == completedSpec:
		return Harmless, text
	case dropsDigests(f):
		return Removes, text
	case differsOnlyInDigests(f): // a tag was pushed again, or the last update could not look it up
		return Harmless, text
	case len(lost) == 0 && j.Edited: // the operator has asked for it
		return Harmless, text
	case len(gained) == 0:
		return Removes, text
	}
	return Unclassified, text
}

func differsOnlyInDigests(f preview.Field) bool {
	withoutDigest := func(line string) string { return imageDigest.ReplaceAllString(line, "") }
	lost, gained := preview.Field{Removed: lists.Map(f.Removed, withoutDigest), Added: lists.Map(f.Added, withoutDigest)}.Diff()
	return len(lost)+len(gained) == 0
}

// DropsDigests reports whether a file would only lose the digests of images.
func (c Change) DropsDigests() bool { return dropsDigests(c.Field) }

func dropsDigests(f preview.Field) bool {
	lost, gained := f.Diff()
	return f.IsText() && differsOnlyInDigests(f) && slices.ContainsFunc(lost, imageDigest.MatchString) &&
		slices.ContainsFunc(gained, func(line string) bool { return !imageDigest.MatchString(line) })
}

// A file can hold any secret of the operator's. So a line is shown only as far as it is known to have none.
var (
	// setting is KEY: VALUE in YAML or JSON, and assignment a flag or a variable. Neither matches the padding of base64, or USER:PASSWORD.
	setting    = regexp.MustCompile(`^(?:- +)?"?([A-Za-z][\w./-]{0,80})"?(: +|:$)"?(.*?)"?,?$`)
	assignment = regexp.MustCompile(`^(?:- +)?(?:export +)?"?(--[a-z][a-z0-9-]{0,80}|[A-Z][A-Z0-9_]{0,80})(=)"?([^=].*?)"?,?$`)
	// plainValue is a boolean, a number with its unit, a version, or an address.
	plainValue = regexp.MustCompile(`^(true|false|\{\}|\[\]|v?\d{1,9}([./:]\d{1,5}){0,4}([a-zA-Z%]{1,2}|(\d*[hms])+)?)?$`)
	// publicKey names a value that is no credential, and secretKey one that may be, even if it is a number.
	publicKey = regexp.MustCompile(`(?i)(version|image|type|class|provider|mode|level|policy|name|kind|effect|operator|path|port)$`)
	secretKey = regexp.MustCompile(`(?i)secret|token|pass|key|credential|^value$`)
	word      = regexp.MustCompile(`^[\w./:@+*,-]{1,200}$`)
)

// maxLines bounds the lines of a file in a text.
const maxLines = 6

func describeLines(lines []string) string {
	var shown []string
	for _, line := range lines {
		if text := describeLine(strings.TrimSpace(line)); text != "" && len(shown) < maxLines {
			shown = append(shown, text)
		}
	}
	switch more := len(lines) - len(shown); {
	case len(lines) == 0:
		return "nothing"
	case len(shown) == 0:
		return humanize.Count(more, "line") + " that may be secret"
	case more > 0:
		return strings.Join(shown, ", ") + " and " + humanize.Count(more, "other line")
	}
	return strings.Join(shown, ", ")
}

// describeLine returns a setting, in quotes, and with its value only if that cannot be a secret. It returns "" for any other line.
func describeLine(line string) string {
	m := setting.FindStringSubmatch(line)
	if m == nil {
		m = assignment.FindStringSubmatch(line)
	}
	if m == nil {
		return ""
	}
	key, separator, value := m[1], m[2], m[3]
	if secretKey.MatchString(key) || !plainValue.MatchString(value) && (!publicKey.MatchString(key) || !word.MatchString(value)) {
		return `"` + key + separator + `(not shown)"`
	}
	short := imageDigest.ReplaceAllStringFunc(value, func(digest string) string { return digest[:len("@sha256:")+12] })
	return `"` + redact.Text(key+separator+short) + `"`
}
