package arch

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

var repository = os.DirFS("../..")

func textOf(t *testing.T, name string) string {
	t.Helper()
	data, err := fs.ReadFile(repository, name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func TestEveryRowOfSecurityNamesTestsThatExist(t *testing.T) {
	exists, named := testNames(t), regexp.MustCompile("`((?:Test|Fuzz)\\w+)`")
	for _, page := range []string{"SECURITY.md", "docs/daemons/security.md"} {
		for line := range strings.Lines(textOf(t, page)) {
			names := named.FindAllStringSubmatch(line, -1)
			statement := strings.HasPrefix(line, "- ") || strings.HasPrefix(line, "| ") && !strings.HasSuffix(line, "| tests |\n")
			if statement && names == nil {
				t.Errorf("%s names no test for %.80q", page, line)
			}
			for _, name := range names {
				if !exists[name[1]] {
					t.Errorf("%s names %s, which does not exist", page, name[1])
				}
			}
		}
	}
}

// testNames returns the names of all tests and fuzzers.
func testNames(t *testing.T) map[string]bool {
	names, declared := make(map[string]bool), regexp.MustCompile(`\nfunc ((?:Test|Fuzz)\w+)\(`)
	goFiles(t, func(_, source string) {
		for _, name := range declared.FindAllStringSubmatch(source, -1) {
			names[name[1]] = true
		}
	})
	return names
}
