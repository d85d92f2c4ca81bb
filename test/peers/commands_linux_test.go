//go:build binaries

package peers

import (
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"
)

// gossip runs muster gossip on the router, as an operator with access to the VPC, and returns its output.
func (c *cluster) gossip(args string) string {
	out, err := exec.CommandContext(c.Context(), binary("muster"), strings.Fields("gossip "+args+" --cluster "+c.name)...).CombinedOutput()
	c.Logf("$ muster gossip %s\n%s%v", args, out, err)
	return string(out)
}

// watch reconnects after a minute, and protokube sends no state at first to a peer that returns so quickly.
func TestWatchDoesNotReportItsOwnReconnect(t *testing.T) {
	t.Parallel()
	c := newCluster(t, weave)
	n := c.startControlPlane(protokube135)
	var out string
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() { out = c.gossip("watch " + n.addr + " --for 100s") })
	time.Sleep(75 * time.Second)
	c.addPod(c.api, c.address(1))
	watching.Wait()
	late := min(1, strings.Count(out, "joined  dns-controller.")) // it may connect after watch has started
	if strings.Count(out, "  weave  ")-late != 3 || !strings.Contains(out, n.addr+" -> "+n.addr+","+c.address(1)) {
		t.Error("want the zone's NS record, the API's record, its change, and nothing else")
	}
}
