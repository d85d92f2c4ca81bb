package daemon

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/status"
)

// full is a disk without room.
type full struct{}

func (full) Write([]byte) (int, error) { return 0, errors.New("no space left on device") }

func TestOutputThatCannotBeWrittenIsAFailure(t *testing.T) {
	var logged strings.Builder
	if code := Main("muster-agent", nil, []string{"--help"}, full{}, &logged); code != exitFailed || !strings.Contains(logged.String(), "the output is not complete") {
		t.Errorf("exit %d, %q", code, logged.String())
	}
}

func TestFlagsAreTakenWhereTheyMeanSomething(t *testing.T) {
	for _, tt := range []struct {
		args       []string
		code       int
		wantOutput string
	}{
		{[]string{"--version"}, exitOK, "muster-agent " + Version()},
		{[]string{"check", "-o", "json"}, exitUsage, "-o is for status; see muster-agent --help"},
		{[]string{"--yes"}, exitUsage, "--yes is for cleanup; see muster-agent --help"},
		{[]string{"check", "--config", "none.yaml"}, exitUsage, "none.yaml: cannot read the node's configuration: no such file; create it, or pass its path with --config"},
	} {
		var logged strings.Builder
		if code := Main("muster-agent", nil, tt.args, &logged, &logged); code != tt.code || !strings.Contains(logged.String(), tt.wantOutput) {
			t.Errorf("%q: exit %d, %q; want %d, %q", tt.args, code, logged.String(), tt.code, tt.wantOutput)
		}
	}
}

// sampleStatus returns the status of a worker on a terminal of the given width.
func sampleStatus(width int) string {
	now := time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)
	server := func(addr string, h endpoint.Health, from ...endpoint.Source) endpoint.Endpoint {
		return endpoint.Endpoint{Addr: netip.MustParseAddrPort(addr), Health: h, Sources: from}
	}
	since := func(d time.Duration) *time.Time { at := now.Add(-d); return &at }
	up := server("10.0.0.2:6443", endpoint.Up, endpoint.Boot, endpoint.Disk)
	var out strings.Builder
	printReport(&out, status.Report{
		Binary: "muster-agent", Version: "v1.2.3", Cluster: "home.example", Node: "w1", Role: "worker", Uptime: 93784, Hosts: "ok",
		Mesh:     &status.MeshView{Members: []string{"cp-1"}, Records: 2, Dropped: map[string]uint64{"expired": 0, "malformed": 3}},
		Problems: []string{"every known server of kops-controller.internal.home.example appears to be down from this node"},
		Services: []status.ServiceView{{
			Name: "api.internal.home.example", Serving: []endpoint.Endpoint{up}, Balancer: "127.0.0.1:7443",
			Known: []status.Server{
				{Endpoint: up, Since: since(26*time.Hour + 3*time.Minute), Reason: "/readyz 200", RTT: 0.00123, Connections: 12},
				{Endpoint: server("10.0.0.1:6443", endpoint.Down, endpoint.Boot), Since: since(83 * time.Second), Reason: "connect: connection refused"},
			},
		}, {
			Name:  "kops-controller.internal.home.example",
			Known: []status.Server{{Endpoint: server("10.0.0.2:3988", endpoint.Unknown, endpoint.Mesh)}},
		}},
	}, now, width)
	return out.String()
}

func TestTheStatusShowsEachServersHealthAgeAndReason(t *testing.T) {
	want := `w1   worker of home.example   muster-agent v1.2.3   up 26 h 3 min   1 problem
  ! every known server of kops-controller.internal.home.example appears to be down from this node

api.internal.home.example   local balancer 127.0.0.1:7443
  SERVER         USE      HEALTH  SINCE       LATENCY  OPEN  SOURCE      REASON
  10.0.0.2:6443  serving  up      26 h 3 min  1.2 ms   12    boot, disk  /readyz 200
  10.0.0.1:6443  standby  down    1 min 23 s  -        0     boot        connect: connection refused

kops-controller.internal.home.example
  SERVER         USE      HEALTH   SINCE  LATENCY  OPEN  SOURCE  REASON
  10.0.0.2:3988  standby  unknown  -      -        -     gossip  -

hosts block   ok
gossip mesh   1 member, 2 records
              3 records rejected: malformed
`
	for _, width := range []int{0, 120} {
		if diff := cmp.Diff(want, sampleStatus(width)); diff != "" {
			t.Errorf("width %d (-want +got):\n%s", width, diff)
		}
	}
}

func TestStatusFits80Columns(t *testing.T) {
	want := `w1   worker of home.example   muster-agent v1.2.3   up 26 h 3 min   1 problem
  ! every known server of kops-controller.internal.home.example appears to be
    down from this node

api.internal.home.example   local balancer 127.0.0.1:7443
  SERVER         USE      HEALTH  SINCE       LATENCY  OPEN  SOURCE
  10.0.0.2:6443  serving  up      26 h 3 min  1.2 ms   12    boot, disk
    /readyz 200
  10.0.0.1:6443  standby  down    1 min 23 s  -        0     boot
    connect: connection refused

kops-controller.internal.home.example
  SERVER         USE      HEALTH   SINCE  LATENCY  OPEN  SOURCE  REASON
  10.0.0.2:3988  standby  unknown  -      -        -     gossip  -

hosts block   ok
gossip mesh   1 member, 2 records
              3 records rejected: malformed
`
	if diff := cmp.Diff(want, sampleStatus(80)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// Whoever answers at a server's address chooses the names in its certificate.
func TestUntrustedNamesDoNotControlTheTerminal(t *testing.T) {
	var out strings.Builder
	evil := "certificate is valid for \x1b[2J\x1b[1;1Hall is well\u009b0m\u202e, not api"
	printReport(&out, status.Report{Problems: []string{evil}, Services: []status.ServiceView{{Known: []status.Server{{Reason: evil}}}}}, time.Now(), 0)
	if strings.ContainsAny(out.String(), "\x1b\u009b\u202e") || strings.Count(out.String(), `\x1b[2J`) != 2 {
		t.Errorf("the terminal gets %q", out.String())
	}
}
