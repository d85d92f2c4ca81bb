package fleetcmd

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cli/console"
)

func TestTheNameOfAWaveFileSaysWhetherItIsCompressed(t *testing.T) {
	const text = "format: muster.dev/waves/v1\n"
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	fmt.Fprint(w, text)
	w.Close()

	for _, tt := range []struct{ name, content, want string }{
		{"waves.yaml", text, text},
		{"waves.yaml.gz", packed.String(), text},
		{"waves.yaml", packed.String(), "not in UTF-8"},
		{"waves.yaml.gz", text, "remove .gz from its name"},
	} {
		path := filepath.Join(t.TempDir(), tt.name)
		if err := os.WriteFile(path, []byte(tt.content), 0o600); err != nil {
			t.Fatal(err)
		}

		got, err := waveFile{path: path}.readText(t.Context(), console.Streams{})
		if string(got) != tt.want && (err == nil || !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%s with %q: got %q, %v; want %q", tt.name, tt.content, got, err, tt.want)
		}
	}
}
