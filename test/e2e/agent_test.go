//go:build linux

package e2e

import (
	"crypto/sha256"
	"fmt"
	"net/netip"
	"os"

	"github.com/muster-dev/muster/test/e2e/mirror"
	"github.com/muster-dev/muster/test/e2e/vpc"
)

// installAgent adds muster-agent to the cluster's spec, for the workers that are launched after the next kops update.
func (c *cluster) installAgent(flags ...string) {
	c.run(muster, append([]string{"install", "--via", "kops", "--yes", "--program", agentURL, "--sha256", c.agentChecksum()}, flags...)...)
}

const agentURL = "https://" + mirror.Host + "/muster-agent"

func (c *cluster) agentChecksum() string {
	binary, err := os.ReadFile(bin("muster-agent"))
	c.must(err)
	return fmt.Sprintf("%x", sha256.Sum256(binary))
}

// drop silently drops the packets between an instance and an address, until restore is called.
func (c *cluster) drop(i *vpc.Instance, addr netip.Addr) (restore func()) {
	undo, err := c.network.Drop(c.Context(), netip.PrefixFrom(i.Addr, i.Addr.BitLen()), addr)
	c.must(err)
	return func() { c.must(undo()) }
}

// shell runs a script on an instance. It has to succeed.
func (c *cluster) shell(i *vpc.Instance, script string) string {
	c.Helper()
	out, err := i.Run(c.Context(), "sh", "-ec", script)
	if err != nil {
		c.Fatalf("%s on %s: %v\n%s", script, i.ID, err, out)
	}
	return out
}
