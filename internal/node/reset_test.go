package node

import (
	"context"
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/health"
	"github.com/muster-dev/muster/internal/node/sockdiag"
)

func TestWhenAConnectionIsReset(t *testing.T) {
	const never = time.Hour
	var (
		up          = health.Result{Health: endpoint.Up}
		unreachable = health.Result{Health: endpoint.Down, Silent: true, Unreachable: true}
		hung        = health.Result{Health: endpoint.Down, Silent: true}
	)
	for _, tt := range []struct {
		name          string
		server, other health.Result
		dataEvery     time.Duration // arrives on the connection
		dialedAfter   time.Duration // zero for a connection that is established
		want          time.Duration // from the verdict on
	}{
		{name: "the server is unreachable", server: unreachable, other: up, want: 0},
		{name: "the server hangs, or is overloaded", server: hung, other: up, want: hungAfter},
		{name: "an overloaded server still renews the kubelet's Lease", server: hung, other: up, dataEvery: 10 * time.Second, want: never},
		{name: "only new connections fail", server: unreachable, other: up, dataEvery: sweepInterval / 2, want: never},
		{name: "the server refuses new connections", server: health.Result{Health: endpoint.Down}, other: up, want: never},
		{name: "the server is not ready", server: health.Result{Health: endpoint.Draining}, other: up, want: never},
		{name: "the node is cut off", server: unreachable, other: unreachable, want: never},
		{name: "the other server is not checked", server: unreachable, want: never},
		{name: "a client dials the server again", server: unreachable, other: up, dialedAfter: 3100 * time.Millisecond, want: 3200 * time.Millisecond},
		{name: "a pod dials it much later", server: unreachable, other: up, dialedAfter: 601 * time.Second, want: 602 * time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				server, other := netip.MustParseAddrPort("10.0.0.1:443"), netip.MustParseAddrPort("10.0.0.2:443")
				began := time.Now()
				tt.server.Since, tt.other.Since = began, began
				conn := func() sockdiag.Conn {
					if tt.dataEvery > 0 {
						return sockdiag.Conn{Idle: time.Since(began) % tt.dataEvery}
					}
					return sockdiag.Conn{Idle: time.Since(began) + time.Second, Connecting: tt.dialedAfter > 0}
				}
				ctx, stop := context.WithTimeout(t.Context(), never)
				defer stop()
				r := resetter{
					log: slog.New(slog.DiscardHandler),
					list: func(remote netip.AddrPort) ([]sockdiag.Conn, error) {
						if remote != server || time.Since(began) < tt.dialedAfter || tt.dataEvery > 0 && time.Now().Equal(began) {
							return nil, nil
						}
						return []sockdiag.Conn{conn()}, nil
					},
					abort: func(sockdiag.Conn) error { stop(); return nil },
				}
				r.run(ctx, func() (map[netip.AddrPort]health.Result, <-chan struct{}) {
					return map[netip.AddrPort]health.Result{server: tt.server, other: tt.other}, nil
				})
				if got := time.Since(began); got != tt.want {
					t.Errorf("reset after %v, want %v", got, tt.want)
				}
			})
		})
	}
}

func TestConnectionsAreResetByDefaultOnlyOnWorkersOfKops(t *testing.T) {
	for _, tt := range []struct {
		service config.Service
		want    bool
	}{
		{config.Service{}, false},
		{config.Service{ResetConnections: new(true)}, true},
		{config.Service{AdoptPort: 443}, true},
		{config.Service{AdoptPort: 443, ResetConnections: new(false)}, false},
	} {
		if got := tt.service.ResetsConnections(); got != tt.want {
			t.Errorf("%+v: got %t", tt.service, got)
		}
	}
}
