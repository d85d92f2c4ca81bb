package cli_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	docs "github.com/muster-dev/muster/test/manual"
)

var (
	link    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading = regexp.MustCompile(`(?m)^#+ (.*)$`)
	unheard = regexp.MustCompile(`[^a-z0-9 _-]`)
)

// anchor returns what leads to a heading, as GitHub makes it.
func anchor(heading string) string {
	return strings.ReplaceAll(unheard.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
}

func TestLinksInTheManualLeadSomewhere(t *testing.T) {
	seen := 0
	for name, page := range docs.Pages(t) {
		for _, m := range link.FindAllStringSubmatch(page, -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			seen++
			file, at, _ := strings.Cut(m[1], "#")
			target := filepath.Join(root, filepath.Dir(name), file)
			if file == "" {
				target = filepath.Join(root, name)
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s: %v", name, err)
				continue
			}
			if at == "" {
				continue
			}
			text, err := os.ReadFile(target)
			if err != nil {
				t.Fatal(err)
			}
			found := false
			for _, h := range heading.FindAllStringSubmatch(string(text), -1) {
				found = found || anchor(h[1]) == at
			}
			if !found {
				t.Errorf("%s: %s has no heading for #%s", name, file, at)
			}
		}
	}
	if seen < 40 {
		t.Errorf("%d links were found; the test looked at the wrong thing", seen)
	}
}
