package upgrade_test

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/kops"
)

const recordFile = "testdata/verdicts.txt"

type verdict string

const (
	accepted verdict = "accepted"
	refused  verdict = "refused"
)

func refusedIf(condition bool) verdict {
	if condition {
		return refused
	}
	return accepted
}

// record holds what the real binaries answered, by [keyOf].
type record map[string]verdict

// keyOf names a spec, as a release meets it, and the release.
func keyOf(s spec, release kops.Release) string {
	return fmt.Sprintf("%.8x %s", sha256.Sum256(s.filesFor(release).manifest()), release)
}

func readRecord(t *testing.T) record {
	t.Helper()
	text, err := os.ReadFile(recordFile)
	if err != nil {
		t.Fatal(err)
	}
	r := record{}
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		if len(fields) != 3 {
			t.Fatalf("%s: %q is not a hash, a release and a verdict", recordFile, line)
		}
		r[fields[0]+" "+fields[1]] = verdict(fields[2])
	}
	return r
}

func (r record) write(t *testing.T) {
	t.Helper()
	var text []byte
	for _, key := range slices.Sorted(maps.Keys(r)) {
		text = fmt.Appendln(text, key, r[key])
	}
	if err := os.WriteFile(recordFile, text, 0o644); err != nil {
		t.Fatal(err)
	}
}
