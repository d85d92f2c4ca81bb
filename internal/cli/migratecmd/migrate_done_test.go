package migratecmd

import (
	"regexp"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/shell"
)

func TestLeftoversOfGossipAreOptionalTasks(t *testing.T) {
	var out strings.Builder
	left := leftovers{Found: make([]audit.Leftover, 3), Unknown: "HTTP 403"}
	printTasks(&out, 200, left.cleanupTasks(shell.Target{Name: "atlas.k8s.local"}))
	if !regexp.MustCompile(`1\.  Optionally, remove 3 objects.*\n +muster audit cluster atlas.k8s.local\n  2\.  .*could not \(HTTP 403\)`).MatchString(out.String()) {
		t.Errorf("the tasks are:\n%s", &out)
	}
}
