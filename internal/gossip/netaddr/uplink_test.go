package netaddr

import (
	"net"
	"net/netip"
	"slices"
	"testing"
)

// As a Linux 6.18 has them in /proc/net, with the interfaces of a machine that runs containers.
const (
	v4 = `Iface	Destination	Gateway 	Flags	RefCnt	Use	Metric	Mask		MTU	Window	IRTT
docker0	000011AC	00000000	0001	0	0	0	0000FFFF	0	0	0
wlan0	00000000	0103A8C0	0003	0	0	600	00000000	0	0	0
ens5	00000000	010014AC	0003	0	0	100	00000000	0	0	0
ens5	000014AC	00000000	0001	0	0	0	00F0FFFF	0	0	0
`
	v6 = `fd000000000000000000000000000000 40 00000000000000000000000000000000 00 00000000000000000000000000000000 00000100 00000001 00000000 00000001     ens6
00000000000000000000000000000000 00 00000000000000000000000000000000 00 fd000000000000000000000000000001 00000400 00000002 00000000 00000003     ens6
00000000000000000000000000000000 00 00000000000000000000000000000000 00 00000000000000000000000000000000 ffffffff 00000001 00000000 00200200       lo
`
)

func TestTheInterfaceOfTheDefaultRoute(t *testing.T) {
	for _, tt := range []struct {
		name, v4, v6 string
		want         []string
	}{
		{"of both families, by metric", v4, v6, []string{"ens5", "ens6"}},
		{"of one family", "", v6, []string{"ens6"}},
		{"none", v4[:150], "", nil},
		{"not a table", "x\n0 0 0 0 0 0 0 0 0\n", "\n\n", nil},
	} {
		if got := defaultRouteInterfaces(tt.v4, tt.v6); !slices.Equal(got, tt.want) {
			t.Errorf("%s: %q; want %q", tt.name, got, tt.want)
		}
	}
}

func TestUsableAddresses(t *testing.T) {
	var all []net.Addr
	for _, text := range []string{"127.0.0.1/8", "169.254.1.1/16", "fe80::1/64", "172.20.1.2/20", "fd00::2/64"} {
		ip, network, err := net.ParseCIDR(text)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, &net.IPNet{IP: ip, Mask: network.Mask})
	}
	want := []netip.Prefix{netip.MustParsePrefix("172.20.1.2/20"), netip.MustParsePrefix("fd00::2/64")}
	if got := globalUnicastPrefixes(all); !slices.Equal(got, want) {
		t.Errorf("%v; want %v", got, want)
	}
}
