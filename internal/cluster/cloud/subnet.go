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

// reservedAddresses is how many addresses of each subnet AWS keeps for itself (VPC User Guide, "Subnet CIDR blocks").
const reservedAddresses = 5

// Size returns the number of its IPv4 addresses that can be used.
func (s Subnet) Size() int { return 1<<(32-s.CIDR.Bits()) - reservedAddresses }

// SubnetLister is a [Provider] that can tell how full subnets are.
type SubnetLister interface {
	// Subnets returns all subnets of the network to which a subnet belongs. IPv6-only subnets are left out.
	Subnets(ctx context.Context, subnetID string) ([]Subnet, error)
}
