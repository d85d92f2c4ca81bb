package arch

import (
	"go/ast"
	"go/token"
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// retired are words of Muster's own for things that Kubernetes, kOps and AWS have a term for. Operators search for the term.
var retired = regexp.MustCompile(`(?i:\b(crossings?|ways? back|mend(s|ed|ing)?|tid(y|ies|ied)|in (the|its) way|for granted|born|stand-ins?|` +
	`overlays?|bridges?|holders?|processors?|programs?|believe[sd]?|blind|can go|stuck|vantages?|of before|people|gates?|` +
	`topolog(y|ies)|narrow(s|ed)?|in doubt|strangers?|fellows?|duties)\b)|\bHOLD\b`)

// releasedName matches flags, IDs, paths, fields and metrics, which keep their words.
var releasedName = regexp.MustCompile(`[\w-]*[\w-][-./_=]\w[\w./=-]*|"\w+":`)

// otherSense matches these words where they are Kubernetes's or Linux's terms, or markup.
var otherSense = regexp.MustCompile(`feature gates?|type bridge|class="[^"]*"`)

// releasedValues have a space, but scripts depend on them: a flag's value, values in JSON, and a lab's API.
var releasedValues = []string{"narrow first", "kubelet stand-in", "unknown program", "gates: the checks of every step passed", "GET /gate"}

func retiredTerms(text string) []string {
	text = otherSense.ReplaceAllString(text, "")
	return retired.FindAllString(releasedName.ReplaceAllStringFunc(text, func(name string) string {
		if strings.HasPrefix(name, "stand-in") {
			return name
		}
		return "NAME"
	}), -1)
}

func TestRetiredTermsAreDistinguishedFromReleasedNames(t *testing.T) {
	for text, want := range map[string]int{
		"the gate failed, and there is no way back.": 2,
		"a stand-in for the Overlay":                 2,
		"pass --gate-exec or --no-bridge":            0,
		"spec.networking.topology is not set":        0,
		"the feature gate ImageVolume":               0,
		"see muster_overlay_dropped_total":           0,
	} {
		if got := retiredTerms(text); len(got) != want {
			t.Errorf("%q has the retired terms %q, want %d", text, got, want)
		}
	}
}

func TestTheManualHasNoRetiredTerms(t *testing.T) {
	code := regexp.MustCompile("(?ms)^```.*?^```|^    [^\n]*|`[^`]*`|\\]\\([^)]*\\)")
	for _, pattern := range []string{"*.md", ".ci/*.md", "docs/*.md", "docs/*/*.md"} {
		pages, err := fs.Glob(repository, pattern)
		if err != nil || len(pages) == 0 {
			t.Fatalf("no page matches %s: %v", pattern, err)
		}
		for _, page := range pages {
			text := strings.Join(strings.Fields(code.ReplaceAllString(textOf(t, page), "")), " ")
			if found := retiredTerms(text); found != nil {
				t.Errorf("%s has %q", page, found)
			}
		}
	}
}

// Help, errors, logs, plans, reports and pages are all made of string literals. One without a space is a name.
func TestMessagesHaveNoRetiredTerms(t *testing.T) {
	messages := 0
	eachFile(t, func(path string, file *ast.File) {
		if strings.Contains(path, "internal/testing/") { // fakes and other test support
			return
		}
		// These write scripts into instance groups' specs, where a changed word would replace every node.
		writesScripts := slices.ContainsFunc([]string{"files.go", "floatingip.go", "peer.go"}, func(name string) bool {
			return strings.HasSuffix(path, "/kopshook/"+name)
		})
		ast.Inspect(file, func(n ast.Node) bool {
			if _, isField := n.(*ast.Field); isField {
				return false // its tag names a released field
			}
			literal, ok := n.(*ast.BasicLit)
			if !ok || literal.Kind != token.STRING {
				return true
			}
			text, err := strconv.Unquote(literal.Value)
			if err != nil || !strings.Contains(strings.TrimSpace(text), " ") || slices.Contains(releasedValues, text) {
				return true
			}
			if writesScripts {
				text = strings.ReplaceAll(text, "program", "binary")
			}
			messages++
			for line := range strings.Lines(text) {
				if found := retiredTerms(line); found != nil {
					t.Errorf("%s has %q in %q", path, found, line)
				}
			}
			return true
		})
	})
	if messages < 1000 {
		t.Errorf("only %d messages were read", messages)
	}
}

// retiredInNames are the retired words that have no other sense in Muster's subject.
var retiredInNames = regexp.MustCompile(`\b(crossings?|ways? back|mend(s|ed)?|tid(y|ies|ied)|born|stand ins?|overlays?|vantages?|legs?|` +
	`stor(y|ies)|people|person|strangers?|fellows?|guests?|scouts?|knocks?|hasten|troubles?|dut(y|ies)|world|say|says|said|told)\b`)

func TestGoNamesHaveNoRetiredTerms(t *testing.T) {
	wordStart := regexp.MustCompile(`[A-Z][a-z]`)
	eachFile(t, func(path string, file *ast.File) {
		for n := range ast.Preorder(file) {
			if id, ok := n.(*ast.Ident); ok && retiredInNames.MatchString(strings.ToLower(wordStart.ReplaceAllString(id.Name, " $0"))) {
				t.Errorf("%s has the name %s", path, id.Name)
			}
		}
	})
}
