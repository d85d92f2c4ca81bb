package address

import (
	"context"
	"net/netip"
	"time"
)

// assigner reads and changes the EC2 addresses of the node's interface.
type assigner interface {
	isAssigned(ctx context.Context, addr netip.Addr) (bool, error)
	// assign asks for the address; with reassign even if another interface has it. It takes effect later.
	assign(ctx context.Context, addr netip.Addr, reassign bool) error
}

const (
	// assignInterval is the pause between two calls to EC2, whose limits the whole account shares.
	assignInterval = 5 * time.Second
	// reassignBackoff is how long a node that had the address does not take it from another. Two nodes that cannot
	// reach each other would otherwise take it in turns.
	reassignBackoff = 10 * time.Minute
)

// vpc is the arbiter on AWS. The VPC delivers to one interface whatever the nodes assume, so the address needs no
// lease, and stays while the metadata service or EC2 is unavailable.
type vpc struct {
	addr       netip.Addr
	ec2        assigner
	checkOwner func(context.Context) health // checks the server at the address

	lastOwned, lastRequested time.Time
	assignErr                error // of the last call
}

// claim reports whether EC2 assigned the floating IP to this node. A ready node requests it if no server answers there.
func (v *vpc) claim(ctx context.Context, has bool, server health) (claim, error) {
	ours, err := v.ec2.isAssigned(ctx, v.addr)
	if ours || has {
		v.lastOwned = time.Now()
	}
	switch {
	case err != nil:
		return claim{}, err
	case ours:
		return claim{true, "AWS has assigned it to this node"}, nil
	case has:
		return claim{why: "AWS has unassigned it from this node"}, nil
	case server.readiness != ready:
		return notServing(server), nil
	case v.isServedByOwner(ctx):
		return claim{why: "another node serves at it"}, nil
	case time.Since(v.lastRequested) >= assignInterval:
		v.assignErr = v.ec2.assign(ctx, v.addr, time.Since(v.lastOwned) >= reassignBackoff)
		if v.lastRequested = time.Now(); v.assignErr == nil {
			v.lastOwned = v.lastRequested
		}
	}
	return claim{why: "waiting for AWS to assign it"}, v.assignErr
}

// isServedByOwner reports whether a server at the address is ready, or may yet prove to be.
func (v *vpc) isServedByOwner(ctx context.Context) bool {
	r := v.checkOwner(ctx).readiness
	return r == ready || r == unchecked
}
