package aws

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	dnstypes "github.com/aws/aws-sdk-go-v2/service/route53/types"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// podInterfaces begin the descriptions of the network interfaces that the Amazon VPC CNI, its resource controller and Cilium create.
var podInterfaces = []string{"aws-K8S-", "aws-k8s-", "Cilium-CNI"}

func isForPods(eni ec2types.InstanceNetworkInterface) bool {
	return hasAnyPrefix(aws.ToString(eni.Description), podInterfaces)
}

// findInterfaces finds further network interfaces, and the further addresses of the primary one. Those belong to pods wherever pods have
// interfaces of their own. kOps itself gives the nodes of an IPv6 cluster their prefixes.
func (s *settingSearch) findInterfaces() {
	podsHaveAddresses := false
	for _, n := range s.nodes {
		podsHaveAddresses = podsHaveAddresses || slices.ContainsFunc(n.NetworkInterfaces, isForPods)
	}

	for _, n := range s.nodes {
		for _, eni := range n.NetworkInterfaces {
			if eni.Attachment != nil && !isPrimary(eni) && !isForPods(eni) && !n.wasLaunchedWith(eni) {
				id := aws.ToString(eni.NetworkInterfaceId)
				text := fmt.Sprintf("network interface %s (%s)", id, aws.ToString(eni.PrivateIpAddress))
				s.add(n, cloud.InstanceSetting{Kind: cloud.SettingInterface, Value: id, Text: text})
			}
		}

		if podsHaveAddresses {
			continue
		}
		for _, address := range n.secondaryAddresses() {
			s.add(n, cloud.InstanceSetting{Kind: cloud.SettingAddress, Value: address, Text: "secondary address " + address})
		}
	}
}

// wasLaunchedWith reports whether a further network interface comes from a launch template. Karpenter's has one for each EFA.
func (n *node) wasLaunchedWith(eni ec2types.InstanceNetworkInterface) bool {
	if n.launched == nil {
		return strings.HasPrefix(aws.ToString(eni.InterfaceType), "efa")
	}

	for _, given := range n.launched.data.NetworkInterfaces {
		hasSameCard := aws.ToInt32(given.NetworkCardIndex) == aws.ToInt32(eni.Attachment.NetworkCardIndex)
		if hasSameCard && aws.ToInt32(given.DeviceIndex) == aws.ToInt32(eni.Attachment.DeviceIndex) {
			return true
		}
	}

	return false
}

func (n *node) secondaryAddresses() (all []string) {
	eni := n.primaryInterface()
	for _, address := range eni.PrivateIpAddresses {
		if !aws.ToBool(address.Primary) && aws.ToString(address.PrivateIpAddress) != aws.ToString(n.PrivateIpAddress) {
			all = append(all, aws.ToString(address.PrivateIpAddress))
		}
	}
	for _, prefix := range eni.Ipv4Prefixes {
		all = append(all, aws.ToString(prefix.Ipv4Prefix))
	}

	// The first comes from the launch template or from the subnet.
	for i, address := range eni.Ipv6Addresses {
		if i > 0 {
			all = append(all, aws.ToString(address.Ipv6Address))
		}
	}

	return all
}

// findElasticIPs reads the VPC's network interfaces, since only their description tells an Elastic IP by its allocation.
func (s *settingSearch) findElasticIPs(ctx context.Context) error {
	if !slices.ContainsFunc(s.nodes, hasPublicAddress) {
		return nil
	}

	in := &ec2.DescribeNetworkInterfacesInput{Filters: []ec2types.Filter{filter("vpc-id", s.vpcs...)}, MaxResults: aws.Int32(pageSize)}
	for {
		out, err := call(ctx, &s.recorder, describeInterfaces, s.cluster, s.ec2.DescribeNetworkInterfaces, in)
		if err != nil {
			return err
		}

		for _, eni := range out.NetworkInterfaces {
			s.addElasticIPs(eni)
		}

		in.NextToken = out.NextToken
		if aws.ToString(in.NextToken) == "" {
			return nil
		}
	}
}

func hasPublicAddress(n *node) bool {
	for _, eni := range n.NetworkInterfaces {
		for _, address := range eni.PrivateIpAddresses {
			if address.Association != nil {
				return true
			}
		}
		if eni.Association != nil {
			return true
		}
	}

	return n.PublicIpAddress != nil
}

func (s *settingSearch) addElasticIPs(eni ec2types.NetworkInterface) {
	n := s.byReference[aws.ToString(eni.NetworkInterfaceId)]
	if n == nil {
		return
	}

	associations := []*ec2types.NetworkInterfaceAssociation{eni.Association}
	for _, address := range eni.PrivateIpAddresses {
		associations = append(associations, address.Association)
	}

	for _, association := range associations {
		if association != nil && aws.ToString(association.AllocationId) != "" {
			address := aws.ToString(association.PublicIp)
			s.add(n, cloud.InstanceSetting{Kind: cloud.SettingElasticIP, Value: address, Text: "Elastic IP " + address})
		}
	}
}

func (s *settingSearch) findRoutes(ctx context.Context) error {
	in := &ec2.DescribeRouteTablesInput{Filters: []ec2types.Filter{filter("vpc-id", s.vpcs...)}}
	tables, err := callPages(ctx, &s.recorder, describeRouteTables, s.cluster, s.ec2.DescribeRouteTables, in, &in.NextToken,
		func(out *ec2.DescribeRouteTablesOutput) ([]ec2types.RouteTable, *string) {
			return out.RouteTables, out.NextToken
		})

	for _, table := range tables {
		s.addRoutes(table)
	}
	return err
}

// addRoutes leaves out the routes to pods in the table that has the cluster's tag. The cloud controller writes those, and only there
// (cloud-provider-aws v1.34.1:pkg/providers/v1/aws_routes.go, findRouteTable).
func (s *settingSearch) addRoutes(table ec2types.RouteTable) {
	tags := tagsOf(table.Tags)
	_, isOfCluster := tags["kubernetes.io/cluster/"+s.cluster]
	isOfCluster = isOfCluster || tags[tagCluster] == s.cluster

	for _, route := range table.Routes {
		n := cmp.Or(s.byReference[aws.ToString(route.InstanceId)], s.byReference[aws.ToString(route.NetworkInterfaceId)])
		destination := aws.ToString(cmp.Or(route.DestinationCidrBlock, route.DestinationIpv6CidrBlock, route.DestinationPrefixListId))
		if n == nil || isOfCluster && s.isRangeOfPods(destination) {
			continue
		}

		text := fmt.Sprintf("route to %s in %s", destination, aws.ToString(table.RouteTableId))
		s.add(n, cloud.InstanceSetting{Kind: cloud.SettingRoute, Value: destination, Text: text})
	}
}

// isRangeOfPods reports whether a destination is a part of the range from which nodes get those for their pods.
func (s *settingSearch) isRangeOfPods(destination string) bool {
	part, err := netip.ParsePrefix(destination)
	if err != nil {
		return false
	}

	return slices.ContainsFunc(s.podRanges, func(all netip.Prefix) bool { return all.Contains(part.Addr()) && all.Bits() < part.Bits() })
}

// findRecords finds the records in Route 53 that have the address or the DNS name of an instance.
func (s *settingSearch) findRecords(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, clientsTimeout)
	defer cancel()

	valuesByName, owners := map[string][]string{}, map[string]bool{}
	err := forEachRecord(ctx, s.route53, func(set dnstypes.ResourceRecordSet) {
		name := strings.ReplaceAll(strings.TrimSuffix(aws.ToString(set.Name), "."), `\052`, "*")
		for _, record := range set.ResourceRecords {
			value := strings.TrimSuffix(aws.ToString(record.Value), ".")
			if set.Type == dnstypes.RRTypeTxt && strings.Contains(value, "heritage=external-dns") {
				owners[name] = true
			}
			if s.byReference[value] != nil {
				valuesByName[name] = append(valuesByName[name], value)
			}
		}
	})

	owned := namesOfExternalDNS(owners)
	for name, values := range valuesByName {
		if owned[name] {
			continue
		}
		for _, value := range values {
			s.add(s.byReference[value], cloud.InstanceSetting{Kind: cloud.SettingRecord, Key: value, Value: name, Text: "DNS record " + name})
		}
	}

	return err
}

// dropRecordsOfElasticIPs removes the records that lead to an instance only for as long as it has an Elastic IP.
func (s *settingSearch) dropRecordsOfElasticIPs() {
	isElastic := map[string]bool{}
	for _, setting := range s.found {
		if setting.Kind == cloud.SettingElasticIP {
			isElastic[setting.Value] = true
		}
	}

	s.found = slices.DeleteFunc(s.found, func(setting cloud.InstanceSetting) bool {
		return setting.Kind == cloud.SettingRecord && isElastic[setting.Key]
	})
}

// recordType matches the type of a record in the name of the TXT record by which external-dns owns it.
var recordType = regexp.MustCompile(`(aaaa|a|cname)[-.]`)

// namesOfExternalDNS returns the names that some TXT records of external-dns may stand for. Each has the name of its record, perhaps after
// the operator's prefix and the record's type (external-dns, docs/registry/txt.md).
func namesOfExternalDNS(owners map[string]bool) map[string]bool {
	owned := map[string]bool{}
	for owner := range owners {
		owned[owner] = true
		for _, at := range recordType.FindAllStringIndex(owner, -1) {
			owned[owner[at[1]:]] = true
		}
	}

	return owned
}
