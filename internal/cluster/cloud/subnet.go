package cloud

import (
	"context"
	"net/netip"
)

// Subnet is a subnet that has IPv4 addresses.
type Subnet struct {
	ID   string
	CIDR netip.Prefix
	// Free is the number of its unused IPv4 addresses.
	Free int
}

// SubnetLister is a [Provider] that can tell how full subnets are.
type SubnetLister interface {
	// Subnets returns all subnets of the network to which a subnet belongs. IPv6-only subnets are left out.
	Subnets(ctx context.Context, subnetID string) ([]Subnet, error)
}
