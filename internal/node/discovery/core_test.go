package discovery

import (
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/testing/configtest"
)

func TestOneWrongAddressCostsNoOther(t *testing.T) {
	worker, err := configtest.Load(t, configtest.Worker)
	if err != nil {
		t.Fatal(err)
	}
	trial, err := configtest.Load(t, strings.NewReplacer("10.0.0.1:7947", "127.1.0.1:7947").Replace(configtest.Worker))
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name           string
		cfg            config.Config
		reported, want []string
	}{
		{"wrong ones among good ones", worker, []string{"0.0.0.0:6443", "10.0.0.2:6443", "127.0.0.1:6444", "224.0.0.1:6443", "[::]:6443", "[fe80::1%eth0]:6443"}, []string{"10.0.0.2:6443"}},
		{"the node's own balancer", trial, []string{"127.0.0.1:6443", "[::ffff:127.0.0.1]:6443", "127.1.0.1:6443"}, []string{"127.1.0.1:6443"}},
		{"nothing but wrong ones", worker, []string{"0.0.0.0:6443"}, []string{"10.0.0.9:6443"}},
	} {
		for _, src := range []endpoint.Source{endpoint.Mesh, endpoint.Stream, endpoint.Slice} {
			t.Run(tt.name+", from "+src.String(), func(t *testing.T) {
				v := NewView(tt.cfg, slog.New(slog.DiscardHandler))
				v.SetAddresses("api.internal", src, []netip.AddrPort{netip.MustParseAddrPort("10.0.0.9:6443")})
				var reported []netip.AddrPort
				for _, text := range tt.reported {
					reported = append(reported, netip.MustParseAddrPort(text))
				}
				v.SetAddresses("api.internal", src, reported)
				var got []string
				for _, e := range v.AllEndpoints("api.internal") {
					got = append(got, e.Addr.String())
				}
				if !slices.Equal(got, tt.want) {
					t.Errorf("knows %q, want %q", got, tt.want)
				}
				if left := v.DescribeRejected("api.internal"); len(left) != 1 || !strings.Contains(left[0], src.String()+" lists "+tt.reported[0]) {
					t.Errorf("says %q of what it left out", left)
				}
				v.SetAddresses("api.internal", src, []netip.AddrPort{netip.MustParseAddrPort("10.0.0.2:6443")})
				if left := v.DescribeRejected("api.internal"); len(left) != 0 {
					t.Errorf("still says %q once the source is right", left)
				}
			})
		}
	}
}
