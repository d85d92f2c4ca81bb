package balance

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"net/netip"
	"time"
)

// Config configures a Balancer. The zero value suits API servers.
type Config struct {
	// Name identifies the balancer in logs and errors, for nodes with several.
	Name string

	// Logger receives changes of state once each, and single connections at
	// debug level. Nil discards.
	Logger *slog.Logger

	// OnDialFailure, if set, is called for each dial that failed, or that hung until a later dial won. It must not
	// block.
	OnDialFailure func(server netip.AddrPort, err error)
}

// settings is a Config plus the options that only tests change. Zero durations take their defaults.
type settings struct {
	Config

	// kernel replaces the system for event loops.
	kernel kernel

	// dial opens a TCP connection; it must return soon after the context ends.
	// Nil asks the system. Unless kernel is set as well, there are no event loops.
	dial func(context.Context, netip.AddrPort) (net.Conn, error)

	// staggerDelay is how long a dial may hang before the next server is
	// dialled as well (RFC 8305). Default 250 ms. Shorter dials two servers on
	// ordinary jitter; longer is felt by every client of a dead server.
	staggerDelay time.Duration

	// helloTimeout is how long a client's TLS hello is waited for. The hello is sent
	// to servers until one answers, so that a client is never joined to one whose
	// kernel alone still works. A client that sends nothing for so long, or something
	// else, is joined to the first server that accepts the connection. Default 50 ms,
	// which clients of protocols in which the server speaks first lose; on Linux they
	// lose a second, since the kernel holds back a connection on which nothing was
	// sent (TCP_DEFER_ACCEPT). Negative joins every client at once.
	helloTimeout time.Duration

	// connectTimeout bounds the search for a server for one client, after
	// which the client's connection is reset. Default 9 s: Kubernetes' own
	// clients give up a TLS handshake after 10 s, and one that gives up by itself
	// may leave a handshake behind that a server just back spends its time on.
	connectTimeout time.Duration

	// serverDrainTimeout is how long connections to a removed server may continue. Idle connections are closed earlier,
	// a few at a time. Default 75 s: an API server gives a request a minute (kube-apiserver --request-timeout).
	serverDrainTimeout time.Duration

	// shutdownTimeout is how long open connections may continue after Run's context ends. Default 500 ms.
	shutdownTimeout time.Duration
}

func (c settings) withDefaults() settings {
	positive := func(d *time.Duration, otherwise time.Duration) {
		if *d <= 0 {
			*d = otherwise
		}
	}
	positive(&c.staggerDelay, 250*time.Millisecond)
	if c.helloTimeout == 0 {
		c.helloTimeout = 50 * time.Millisecond
	}
	positive(&c.connectTimeout, 9*time.Second)
	positive(&c.serverDrainTimeout, 75*time.Second)
	positive(&c.shutdownTimeout, 500*time.Millisecond)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	if c.Name != "" {
		c.Logger = c.Logger.With("balancer", c.Name)
	}
	return c
}
