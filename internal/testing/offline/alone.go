//go:build linux

package offline

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// aloneVariable has the name of the test for which [Alone] has started this process.
const aloneVariable = "MUSTER_TEST_ALONE"

// Alone lets a test run at the same time as others that set the environment and listen on fixed ports. It runs the test again, in a
// process and a namespace of its own, and returns true only there. Otherwise it returns when that process has ended.
func Alone(t *testing.T) bool {
	t.Helper()
	if os.Getenv(aloneVariable) == t.Name() {
		return true
	}

	var timeout time.Duration // none
	if deadline, ok := t.Deadline(); ok {
		timeout = time.Until(deadline)
	}
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^") + "$"

	// go test would take the other process's verdict for that of this one, so its lines get a prefix.
	output := &prefixed{t: t}
	err := run(output, output, []string{aloneVariable + "=" + t.Name()}, []string{"-test.v", "-test.run=" + pattern, "-test.timeout=" + timeout.String()})
	switch {
	case err != nil:
		t.Fatalf("the test's own process: %v", err)
	case output.missing != "":
		fixture.Missing(t, "%s", output.missing)
	}

	return false
}

// prefixed writes the output of a test's own process to the test's log.
type prefixed struct {
	t       *testing.T
	partial string // the last line, until it is complete
	missing string // what the test lacks, if it has skipped
}

func (p *prefixed) Write(data []byte) (int, error) {
	lines := strings.Split(p.partial+string(data), "\n")
	p.partial = lines[len(lines)-1]

	for _, line := range lines[:len(lines)-1] {
		if _, reason, skipped := strings.Cut(line, "SKIPPED: "); skipped { // as fixture.Missing writes it
			p.missing = reason
		}
		fmt.Fprintln(p.t.Output(), "|", strings.TrimPrefix(line, "    "))
	}

	return len(data), nil
}
