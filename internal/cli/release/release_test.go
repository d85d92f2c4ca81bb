package release

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/migrate/plan/kopshook"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

func TestBinariesAndImage(t *testing.T) {
	linked := Checksums{"muster-agent-linux-amd64": "aa", "muster-agent-linux-arm64": "bb", "muster-peer-linux-amd64": "cc", AgentImage: "dd"}.String()
	const image = "ghcr.io/muster-dev/muster-agent:v1.2.3@sha256:dd"
	for _, tt := range []struct {
		name, version, linked, mirror string
		dir, image                    string
		err                           error
	}{
		{"release", "v1.2.3", linked, "", "https://github.com/muster-dev/muster/releases/download/v1.2.3", image, nil},
		{"mirror", "v1.2.3", linked, "https://mirror.example.com/muster/", "https://mirror.example.com/muster", image, nil},
		{"snapshot", "v0.0.0-snapshot.g0123", linked, "", "", "", ErrSnapshot},
		{"snapshot with a mirror", "v0.0.0-snapshot.g0123", linked, "https://mirror.example.com", "https://mirror.example.com", "", nil},
		{"go install", "v1.2.3", "", "", "", "", ErrNoChecksums},
		{"go install with a mirror", "v1.2.3", "", "https://mirror.example.com", "", "", ErrNoChecksums},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := Release{Version: tt.version, Checksums: parseChecksums(tt.linked)}
			var want []kopshook.Binary
			if tt.err == nil {
				want = []kopshook.Binary{
					{Arch: "amd64", URL: tt.dir + "/muster-agent-linux-amd64", SHA256: "aa"},
					{Arch: "arm64", URL: tt.dir + "/muster-agent-linux-arm64", SHA256: "bb"},
				}
			}
			got, err := r.Binaries(Agent, tt.mirror)
			if diff := cmp.Diff(want, got); diff != "" || !errors.Is(err, tt.err) {
				t.Errorf("error %v, want %v; binaries (-want +got):\n%s", err, tt.err, diff)
			}
			if got := r.AgentImage(); got != tt.image {
				t.Errorf("image %q, want %q", got, tt.image)
			}
		})
	}
}

func TestAddressesAreWhereReleasesArePublished(t *testing.T) {
	for file, want := range map[string]string{
		"go.mod":     "module " + strings.TrimPrefix(Repository, "https://") + "\n",
		"mk/dist.mk": "\nREGISTRY := " + Registry + "\n",
	} {
		if text, err := os.ReadFile(fixture.Path(file)); err != nil || !strings.Contains(string(text), want) {
			t.Errorf("%s lacks %q (%v)", file, want, err)
		}
	}
}
