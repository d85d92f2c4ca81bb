//go:build linux && e2e

package e2e

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/sandbox"
)

// TestE2E runs the scenarios whose names match $E2E.
func TestE2E(t *testing.T) {
	if os.Getuid() != 0 {
		fixture.Missing(t, "only root can boot nodes in namespaces")
	}
	selected, err := regexp.Compile(fixture.Env(t, "E2E"))
	if err != nil {
		t.Fatalf("E2E: %v", err)
	}
	var names []string
	ran := false
	for _, s := range scenarios {
		if names = append(names, s.name); !selected.MatchString(s.name) {
			continue
		}
		ran = true
		if sandbox.Inside() {
			runScenario(t, s)
		} else {
			t.Run(s.name, func(t *testing.T) { runSandbox(t, s) })
		}
	}
	if !ran {
		t.Fatalf("E2E=%s matches no scenario; there are: %s", selected, strings.Join(names, ", "))
	}
}
