//go:build !linux

package balance

import (
	"context"
	"net"
)

// loop and kernel are stubs: event loops exist only on Linux.
type (
	loop   struct{}
	kernel any
)

func (*Balancer) newLoops(context.Context, net.Listener, *frontend, func(func())) ([]*loop, error) {
	return nil, nil
}

func (*loop) Wake() {}

func (*loop) Run(context.Context) error { return nil }
