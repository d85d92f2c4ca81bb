package aws

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

var _ cloud.SubnetLister = (*Provider)(nil)

// Subnets returns all IPv4 subnets of the VPC that subnetID is in, each with its number of free addresses.
func (p *Provider) Subnets(ctx context.Context, subnetID string) ([]cloud.Subnet, error) {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	found, err := p.findSubnets(ctx, "subnet-id", subnetID)
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, fmt.Errorf("subnet %s: %w", subnetID, cloud.ErrNotFound)
	}
	if found, err = p.findSubnets(ctx, "vpc-id", aws.ToString(found[0].VpcId)); err != nil {
		return nil, err
	}
	var all []cloud.Subnet
	for _, s := range found {
		if cidr, err := netip.ParsePrefix(aws.ToString(s.CidrBlock)); err == nil {
			all = append(all, cloud.Subnet{ID: aws.ToString(s.SubnetId), CIDR: cidr, Free: int(aws.ToInt32(s.AvailableIpAddressCount))})
		}
	}
	return all, nil
}

func (p *Provider) findSubnets(ctx context.Context, filterName, value string) (all []ec2types.Subnet, err error) {
	in := &ec2.DescribeSubnetsInput{Filters: []ec2types.Filter{filter(filterName, value)}}
	return callPages(ctx, &recorder{}, describeSubnets, value, p.ec2.DescribeSubnets, in, &in.NextToken,
		func(out *ec2.DescribeSubnetsOutput) ([]ec2types.Subnet, *string) { return out.Subnets, out.NextToken })
}

// addressesPerPrefix is the size of a prefix that is delegated to a network interface, which is always a /28.
const addressesPerPrefix = 16

// countAddresses returns how many IPv4 addresses an instance takes from its own subnet.
func countAddresses(i ec2types.Instance) (n int) {
	for _, eni := range i.NetworkInterfaces {
		if aws.ToString(eni.SubnetId) == aws.ToString(i.SubnetId) {
			n += len(eni.PrivateIpAddresses) + addressesPerPrefix*len(eni.Ipv4Prefixes)
		}
	}
	return n
}
