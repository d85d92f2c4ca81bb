package probe

import (
	"context"
	"errors"
	"net/netip"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// zone has a CNAME or an address for each name.
type zone map[string]string

func (z zone) LookupCNAME(_ context.Context, host string) (string, error) { return z[host] + ".", nil }

func (z zone) LookupNetIP(_ context.Context, _, host string) ([]netip.Addr, error) {
	if addr, err := netip.ParseAddr(z[host]); err == nil {
		return []netip.Addr{addr}, nil
	}
	return nil, errors.New("no such host")
}

func TestWhichNamesLeadToALoadBalancer(t *testing.T) {
	const balancer = "api-1.elb.example.com"
	z := zone{balancer: "192.0.2.1", "cname.example.com": "dualstack." + balancer, "alias.example.com": "192.0.2.1", "other.example.com": "192.0.2.2"}
	for host, want := range map[string]cloud.Answer{
		"API-1.elb.example.com": cloud.Yes, "cname.example.com": cloud.Yes, "alias.example.com": cloud.Yes,
		"other.example.com": cloud.No, "127.0.0.1": cloud.No, "": cloud.No, "private.example.com": cloud.Unknown,
	} {
		if got := LeadsTo(t.Context(), z, host, balancer); got != want {
			t.Errorf("%q: got %v, want %v", host, got, want)
		}
	}
}
