package peer_test

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/gossip/peer"
	"github.com/muster-dev/muster/internal/node/daemon"
)

func helpOf(t *testing.T, command ...string) string {
	t.Helper()
	var out strings.Builder
	if code := peer.Main(append(command, "--help"), &out, &out); code != 0 || out.Len() == 0 {
		t.Fatalf("muster-peer %s --help: exit %d: %s", command, code, &out)
	}
	return out.String()
}

func TestOnlyPeersHelpListsTakeoverAndRelease(t *testing.T) {
	var agent strings.Builder
	if code := daemon.Main("muster-agent", nil, []string{"--help"}, &agent, &agent); code != 0 {
		t.Fatalf("muster-agent --help: exit %d: %s", code, &agent)
	}
	help := helpOf(t)
	for _, command := range []string{"takeover", "release", "protokube"} {
		if !strings.Contains(help, "\n  muster-peer "+command+" ") {
			t.Errorf("muster-peer --help does not list %s:\n%s", command, help)
		}
		if strings.Contains(agent.String(), command) {
			t.Errorf("muster-agent --help mentions %s:\n%s", command, &agent)
		}
	}
}

func TestHelpFits80Columns(t *testing.T) {
	for _, command := range [][]string{nil, {"hold"}, {"takeover"}, {"release"}, {"protokube"}} {
		for line := range strings.Lines(helpOf(t, command...)) {
			if len(line)-1 > 80 {
				t.Errorf("muster-peer %s --help: wider than 80 columns: %q", command, line)
			}
		}
	}
}
