//go:build linux

package vpc

import (
	"context"
	"fmt"
	"net/netip"
	"os/exec"
	"time"

	"github.com/muster-dev/muster/test/e2e/machine"
)

// Drop makes the router drop all packets between two addresses, without an answer, until restore is called. The source
// may be a whole network, and the destination a load balancer's address.
func (n *Network) Drop(ctx context.Context, from netip.Prefix, to netip.Addr) (restore func() error, err error) {
	table := fmt.Sprintf("table ip drop_%x_%d_%x", from.Addr().AsSlice(), from.Bits(), to.AsSlice())
	// Before the load balancers translate a request, and after they have translated a reply.
	err = n.Nft(ctx, fmt.Sprintf(`%s {
chain requests { type filter hook prerouting priority -300; ip saddr %[2]s ip daddr %[3]s drop; }
chain replies { type filter hook postrouting priority 200; ip saddr %[3]s ip daddr %[2]s drop; }
}
`, table, from, to))
	return func() error { return n.Nft(ctx, "delete "+table) }, err
}

// Nft runs commands of nft(8) on the router, as one transaction.
func (n *Network) Nft(ctx context.Context, commands string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if out, err := exec.CommandContext(ctx, "chroot", n.RootFS, "/usr/sbin/nft", commands).CombinedOutput(); err != nil {
		return fmt.Errorf("nft: %w: %s", err, out)
	}
	return nil
}

// Claim makes an address one of the router's, such as that of a load balancer. The router's own clients reach it from [Gateway].
func Claim(addr netip.Addr) error {
	return machine.IP(fmt.Sprintf("route replace local %s dev lo src %s", addr, Gateway))
}
