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
	printTasks(&out, 200, left.optionalTasks(shell.Command("muster report cluster"), shell.Target{Name: "atlas.k8s.local"}))
	if !regexp.MustCompile(`1\.  Optionally, .* 3 objects left over from gossip:\n +muster report cluster\n +muster audit cluster atlas.k8s.local\n  2\.  .*could not \(HTTP 403\)`).MatchString(out.String()) {
		t.Errorf("the tasks are:\n%s", &out)
	}
}
