package bootconfig

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
)

// addBoothookAddresses adds the API addresses that Muster's boothook writes into the hosts file. If kOps has addresses
// of its own, nodeup overwrites the boothook's.
func addBoothookAddresses(b *cloud.BootConfig, boothook string) {
	if len(b.APIServerIPs) > 0 || Path(b) != cloud.BootName {
		return
	}
	for line := range strings.Lines(boothook) {
		words := strings.Fields(line)
		if !slices.Contains(words, kops.APIInternalPrefix+b.Cluster) || !slices.Contains(words, kops.ControllerPrefix+b.Cluster) {
			continue
		}
		if addr, err := netip.ParseAddr(words[0]); err == nil {
			b.APIServerIPs, b.Listed = append(b.APIServerIPs, addr.String()), true
		}
	}
	b.ProbesList = b.Listed && strings.Contains(boothook, "/dev/tcp/")
}

// Servers returns the URLs from which an instance fetches its configuration. If Muster's boothook resolves the server's
// name, there is one URL for each address.
func Servers(b *cloud.BootConfig) (urls []string) {
	if !b.Listed {
		return b.Servers
	}
	for _, text := range b.APIServerIPs {
		if addr, err := netip.ParseAddr(text); err == nil {
			urls = append(urls, "https://"+netip.AddrPortFrom(addr, kops.ControllerPort).String()+"/")
		}
	}
	return urls
}
