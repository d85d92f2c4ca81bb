//go:build linux

package aws

import (
	"context"
	"net/netip"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
)

// ec2ARN is the prefix of EC2's resources.
const ec2ARN = "arn:aws:ec2:" + Region + ":" + account + ":"

// A networkInterface is an instance's only one.
type networkInterface struct {
	id, subnetID string
	subnet       netip.Prefix
	tags         map[string]string
}

// describeInterface returns the interface of a new instance. It has the tags that the launch template specifies for interfaces.
func (c *Cloud) describeInterface(ctx context.Context, record types.Instance, template *types.ResponseLaunchTemplateData) (networkInterface, error) {
	n := networkInterface{id: *record.NetworkInterfaces[0].NetworkInterfaceId, subnetID: *record.SubnetId}
	for _, s := range template.TagSpecifications {
		if s.ResourceType == types.ResourceTypeNetworkInterface {
			n.tags = tagMap(s.Tags)
		}
	}
	described, err := c.ec2.DescribeSubnets(ctx, &ec2.DescribeSubnetsInput{SubnetIds: []string{n.subnetID}})
	if err == nil {
		n.subnet, err = netip.ParsePrefix(*described.Subnets[0].CidrBlock)
	}
	return n, err
}

// findInterface returns the interface with an ID, or the zero value.
func (c *Cloud) findInterface(id string) networkInterface {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, i := range c.instances {
		if i.eni.id == id {
			return i.eni
		}
	}
	return networkInterface{}
}

// SecondaryAddresses returns those that EC2 has assigned to the instance.
func (i *Instance) SecondaryAddresses() []netip.Addr {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.secondary
}

// routeSecondaryAddresses delivers packets for those of an instance's record. Adding them to the interface is up to the operating system.
func (i *Instance) routeSecondaryAddresses(record types.Instance) {
	var routed []netip.Addr
	for _, a := range record.NetworkInterfaces[0].PrivateIpAddresses {
		// There is no route to a machine that is off; the next resync tries again.
		if addr, err := netip.ParseAddr(sdk.ToString(a.PrivateIpAddress)); err == nil && addr != i.Addr && i.Route(addr) == nil {
			routed = append(routed, addr)
		}
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	i.secondary = routed
}
