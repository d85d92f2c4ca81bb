package gossipcmd

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/gossip"
	"github.com/muster-dev/muster/internal/testing/ptytest"
)

func TestInspectionFitsTheTerminal(t *testing.T) {
	const (
		name    = "kops-controller.internal.atlas.k8s.local"
		value   = "172.20.100.104,172.20.100.105,172.20.100.106"
		finding = "no gossip secret: anyone who can reach port 3999 can change api.internal.atlas.k8s.local"
	)
	written := time.Now().Add(-3 * time.Hour)
	report := gossip.Report{
		Cluster: "atlas.k8s.local", Meshes: []gossip.Mesh{gossip.Weave},
		Records:  []gossip.Record{{Name: name, Type: "A", Addresses: strings.Split(value, ","), Written: &written, Version: 1795605140, Accepted: true}},
		Peers:    []gossip.SeenPeer{{NickName: "i-08219749c3041970b", Address: "172.20.100.104:3999", ConnectedTo: strings.Fields(strings.Repeat("i-8371fdb531b4eef72 ", 6))}},
		Findings: []gossip.Finding{{Severity: gossip.High, Code: gossip.CodeNoPassword, Text: finding}},
	}
	for _, width := range []int{80, 120} {
		t.Run(fmt.Sprint(width), func(t *testing.T) {
			screen, terminal := ptytest.Open(t, uint16(width))
			printInspection(console.Streams{Out: terminal}, report)
			terminal.Close()
			shown, _ := io.ReadAll(screen) // ends with EIO once the other side is closed
			for line := range strings.Lines(string(shown)) {
				if line = strings.TrimRight(line, "\r\n"); len(line) > width {
					t.Errorf("%d columns: %q", len(line), line)
				}
			}
			unwrapped := strings.Join(strings.Fields(string(shown)), " ")
			for _, want := range []string{name, value, "3 h ago", "1795605140", finding} {
				if !strings.Contains(unwrapped, want) {
					t.Errorf("%q is missing or broken in:\n%s", want, shown)
				}
			}
		})
	}
}
