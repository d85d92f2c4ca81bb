//go:build binaries && full

package takeover

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/test/manual"
)

func TestManualReplacesAndRestoresProtokube(t *testing.T) {
	m := newKopsNode(t)
	m.Must(t, "systemctl", "enable", "--now", "protokube")
	m.expect(t, "at first", "protokube")
	run := func(line string) string {
		t.Helper()
		return m.Must(t, "sh", "-c", manual.Line(t, line))
	}

	run("muster-peer takeover")
	m.expect(t, "without --yes", "protokube")
	run("muster-peer takeover --yes")
	m.expect(t, "after the takeover", "muster-peer")
	if out := run("muster-peer status"); !strings.Contains(out, apiName) {
		t.Errorf("the status lacks %s:\n%s", apiName, out)
	}
	run("muster-peer release --yes")
	m.expect(t, "after the release", "protokube")
}
