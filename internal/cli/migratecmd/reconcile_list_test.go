package migratecmd

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/release"
)

func TestListFlagsDefaultToTheRelease(t *testing.T) {
	sum := strings.Repeat("a", 64)
	released := release.Release{Version: "v1.2.3", Checksums: release.Checksums{"muster-agent-linux-arm64": sum, release.AgentImage: sum}}
	const own = "--agent-url=https://example.com/agent --agent-sha256="
	for _, tt := range []struct {
		name       string
		release    release.Release
		args       string
		url, image string
		err        string
	}{
		{name: "no flags", release: released, url: release.Repository + "/releases/download/v1.2.3/muster-agent-linux-arm64", image: released.AgentImage()},
		{name: "mirror", release: released, args: "--agent-mirror=https://example.com --agent-image=own",
			url: "https://example.com/muster-agent-linux-arm64", image: "own"},
		{name: "own binary", release: released, args: own + strings.ToUpper(sum), url: "https://example.com/agent", image: released.AgentImage()},
		{name: "own binary without a hash", release: released, args: own, err: "--agent-url and --agent-sha256: SHA-256"},
		{name: "own binary and mirror", release: released, args: own + sum + " --agent-mirror=https://example.com", err: "pass either"},
		{name: "mirror with a password", release: released, args: "--agent-mirror=https://me:secret@example.com", err: "has a user name or a query"},
		{name: "built from source"},
		{name: "built from source, with a mirror", args: "--agent-mirror=https://example.com", err: "pass --agent-url and --agent-sha256"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var flags listFlags
			cmd := new(cobra.Command)
			flags.addTo(cmd)
			if err := cmd.ParseFlags(strings.Fields(tt.args)); err != nil {
				t.Fatal(err)
			}
			list, err := flags.resolve(tt.release)
			if err != nil || tt.err != "" {
				if err == nil || tt.err == "" || !strings.Contains(err.Error(), tt.err) {
					t.Errorf("error %v, want %q", err, tt.err)
				}
				return
			}
			url := list.Agent.URL
			for _, b := range list.Agent.Binaries {
				url += b.URL
			}
			if url != tt.url || list.Image != tt.image {
				t.Errorf("got %q and %q, want %q and %q", url, list.Image, tt.url, tt.image)
			}
			if image := cmd.Flag("agent-image"); !image.Changed && image.Value.String() != "" {
				t.Errorf("the run would remember --agent-image %s, which nobody passed", image.Value)
			}
		})
	}
}
