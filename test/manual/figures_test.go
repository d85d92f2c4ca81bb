package manual

import (
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var (
	sectionStart = regexp.MustCompile(`(?m)^#+ `)
	// figure matches a row of a table, a number with a unit, or a count such as "0 of 100".
	figure = regexp.MustCompile(`(?m)^\||\d\s+(?:(?:[mµ]?s|min|[KMG]iB)\b|%|of\s+\d)`)
	// namedCommit matches a commit in a sentence or in a table. Git is not asked for it, since a shallow clone lacks old commits.
	namedCommit = regexp.MustCompile("(?i)(?:measured\\s+on|recorded\\s+in)[\\s|]+`[0-9a-f]{7,40}`")
)

// findFiguresWithoutCommit returns the headings of the sections that have figures and name no commit.
func findFiguresWithoutCommit(page string) (headings []string) {
	for _, section := range sectionStart.Split(page, -1) {
		heading, text, _ := strings.Cut(section, "\n")
		if figure.MatchString(text) && !namedCommit.MatchString(text) {
			headings = append(headings, heading)
		}
	}
	return headings
}

// Without its commit, a reader cannot tell whether a figure is older than the behavior that it describes.
func TestEachSectionWithFiguresNamesACommit(t *testing.T) {
	seen := 0
	for name, page := range Pages(t) {
		if path.Base(name) != "figures.md" {
			continue
		}
		seen++
		for _, heading := range findFiguresWithoutCommit(page) {
			t.Errorf("%s: the section %q has figures but no commit; add \"Measured on `COMMIT`.\"", name, heading)
		}
	}
	if seen < 3 {
		t.Errorf("%d pages of figures were found, want at least 3", seen)
	}
}

func TestFiguresWithoutACommitAreFound(t *testing.T) {
	page := strings.ReplaceAll(`# no figure
The cluster has kOps 1.36.2, and 3 servers.
## a sentence
It takes 2 s. Measured
on ´0123abcd´.
### a time
It takes 2 s.
## a row
| time | 2 |
| measured on | ´0123abcd´ |
## a table
| time | 2 |
## a count
It lost 0 of 100 writes. Recorded in ´main´.
`, "´", "`")
	if diff := cmp.Diff([]string{"a time", "a table", "a count"}, findFiguresWithoutCommit(page)); diff != "" {
		t.Errorf("sections (-want +got):\n%s", diff)
	}
}
