package store

import (
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
)

func TestAnEditOfASpecRaisesItsGenerationOnOpenStack(t *testing.T) {
	manifest := func(generation, size string) string {
		if generation != "" {
			generation = "  generation: " + generation + "\n"
		}
		return "metadata:\n  name: nodes\n" + generation + "spec:\n  minSize: " + size + "\n"
	}
	for name, tt := range map[string]struct {
		on                cluster.Cloud
		old, edited, want string
	}{
		"the first edit":            {cluster.OpenStack, manifest("", "1"), manifest("", "2"), manifest("1", "2")},
		"a later one":               {cluster.OpenStack, manifest("7", "1"), manifest("7", "2"), manifest("8", "2")},
		"a file without generation": {cluster.OpenStack, manifest("7", "1"), manifest("", "1"), manifest("7", "1")},
		"a new object":              {cluster.OpenStack, "", manifest("", "1"), manifest("", "1")},
		"another cloud":             {cluster.AWS, manifest("7", "1"), manifest("7", "2"), manifest("7", "2")},
	} {
		if got, err := WithNextGeneration(tt.on, []byte(tt.old), []byte(tt.edited)); err != nil || string(got) != tt.want {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, tt.want)
		}
	}
}
