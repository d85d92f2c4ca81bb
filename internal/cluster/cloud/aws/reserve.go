package aws

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"net/netip"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/arn"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

const (
	createReservation action = "ec2:CreateSubnetCidrReservation"
	getReservations   action = "ec2:GetSubnetCidrReservations"
)

// ReservePermissions returns the IAM actions that [Operator.Reserve] needs in addition to [Permissions]. AWS cannot
// restrict them to one subnet (Service Authorization Reference, Amazon EC2), so they are not among [ChangePermissions].
func ReservePermissions() []string {
	return []string{string(createReservation), string(getReservations)}
}

// Reserve creates a subnet CIDR reservation of one IP for an instance group in its instance's subnet, unless it has one
// there. AWS then assigns the IP to no new interface, even while it is unused.
func (o *Operator) Reserve(ctx context.Context, group, instance string) (r cloud.Reservation, err error) {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	defer func() { err = wrap(err, "reserve an address for %s", group) }()
	r, network, err := o.subnetOf(ctx, instance)
	if err != nil {
		return r, err
	}
	reserved, err := o.subnetCIDRReservations(ctx, r.Subnet)
	if err != nil {
		return r, err
	}
	description := "muster: " + group + " of " + o.cluster
	var ranges []netip.Prefix
	for _, have := range reserved {
		p, _ := netip.ParsePrefix(aws.ToString(have.Cidr)) // zero contains nothing
		if p.IsSingleIP() && aws.ToString(have.Description) == description {
			r.Addr = p.Addr()
			return r, nil
		}
		ranges = append(ranges, p)
	}
	used, err := o.usedAddresses(ctx, r.Subnet)
	if err != nil {
		return r, err
	}
	if r.Addr = lastFree(network, used, ranges); !r.Addr.IsValid() {
		return r, fmt.Errorf("subnet %s has no free address", r.Subnet)
	}
	cidr := r.Addr.String() + "/32"
	_, err = change(ctx, o, createReservation, r.Subnet, o.ec2.CreateSubnetCidrReservation, &ec2.CreateSubnetCidrReservationInput{
		SubnetId: &r.Subnet, Cidr: &cidr, ReservationType: ec2types.SubnetCidrReservationTypeExplicit, Description: &description,
	})
	if err != nil {
		return r, err
	}

	// The next instance group in this subnet would otherwise choose the same address.
	return r, o.awaitShown(ctx, "the reservation", func(ctx context.Context) (bool, error) {
		now, err := o.subnetCIDRReservations(ctx, r.Subnet)
		isNew := func(have ec2types.SubnetCidrReservation) bool { return aws.ToString(have.Cidr) == cidr }

		return slices.ContainsFunc(now, isNew), err
	})
}

// subnetOf returns an instance's subnet, as a reservation without an address, and the subnet's CIDR.
func (o *Operator) subnetOf(ctx context.Context, instance string) (r cloud.Reservation, network netip.Prefix, err error) {
	i, err := o.instance(ctx, instance)
	if err != nil {
		return r, network, err
	}
	if i == nil {
		return r, network, fmt.Errorf("instance %s: %w", instance, cloud.ErrNotFound)
	}
	r.Subnet = aws.ToString(i.SubnetId)
	out, err := callUnrecorded(ctx, describeSubnets, r.Subnet, o.ec2.DescribeSubnets, &ec2.DescribeSubnetsInput{SubnetIds: []string{r.Subnet}})
	if err != nil {
		return r, network, err
	}
	for _, s := range out.Subnets {
		if network, err = netip.ParsePrefix(aws.ToString(s.CidrBlock)); err == nil && network.Addr().Is4() {
			name, err := arn.Parse(aws.ToString(s.SubnetArn))
			r.Partition, r.Region = name.Partition, name.Region
			return r, network, err
		}
	}
	return r, network, fmt.Errorf("subnet %s has no IPv4 CIDR", r.Subnet)
}

func (o *Operator) subnetCIDRReservations(ctx context.Context, subnet string) (all []ec2types.SubnetCidrReservation, err error) {
	in := &ec2.GetSubnetCidrReservationsInput{SubnetId: &subnet}
	return callPages(ctx, &recorder{}, getReservations, subnet, o.ec2.GetSubnetCidrReservations, in, &in.NextToken,
		func(out *ec2.GetSubnetCidrReservationsOutput) ([]ec2types.SubnetCidrReservation, *string) {
			return out.SubnetIpv4CidrReservations, out.NextToken
		})
}

// usedAddresses returns those of a subnet's interfaces, with the prefixes that are delegated to them.
func (o *Operator) usedAddresses(ctx context.Context, subnet string) (map[netip.Addr]bool, error) {
	used := map[netip.Addr]bool{}
	for in := (ec2.DescribeNetworkInterfacesInput{Filters: []ec2types.Filter{filter("subnet-id", subnet)}, MaxResults: aws.Int32(1000)}); ; {
		out, err := callUnrecorded(ctx, describeInterfaces, subnet, o.ec2.DescribeNetworkInterfaces, &in)
		if err != nil {
			return nil, err
		}
		for _, n := range out.NetworkInterfaces {
			for _, a := range n.PrivateIpAddresses {
				addr, _ := netip.ParseAddr(aws.ToString(a.PrivateIpAddress))
				used[addr] = true
			}
			for _, delegated := range n.Ipv4Prefixes {
				p, _ := netip.ParsePrefix(aws.ToString(delegated.Ipv4Prefix))
				for addr := p.Addr(); p.Contains(addr); addr = addr.Next() {
					used[addr] = true
				}
			}
		}
		if in.NextToken = out.NextToken; aws.ToString(in.NextToken) == "" {
			return used, nil
		}
	}
}

// lastFree returns the last unused and unreserved address of a subnet; zero if there is none. AWS reserves the first
// four and the last.
func lastFree(network netip.Prefix, used map[netip.Addr]bool, reserved []netip.Prefix) netip.Addr {
	first := binary.BigEndian.Uint32(network.Masked().Addr().AsSlice())
	for n := uint32(math.MaxUint32) >> network.Bits(); n > 4; n-- {
		addr := netip.AddrFrom4([4]byte(binary.BigEndian.AppendUint32(nil, first+n-1)))
		if !used[addr] && !slices.ContainsFunc(reserved, func(p netip.Prefix) bool { return p.Contains(addr) }) {
			return addr
		}
	}
	return netip.Addr{}
}

// floatingIPs returns the secondary private addresses of a control-plane instance. On workers those belong to pods.
func floatingIPs(i ec2types.Instance, role cluster.Role) (all []netip.Addr) {
	if role != cluster.RoleControlPlane {
		return nil
	}
	for _, n := range i.NetworkInterfaces {
		for _, a := range n.PrivateIpAddresses {
			if addr, err := netip.ParseAddr(aws.ToString(a.PrivateIpAddress)); err == nil && !aws.ToBool(a.Primary) {
				all = append(all, addr)
			}
		}
	}
	return all
}
