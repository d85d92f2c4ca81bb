package aws

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// kOps's tags.
const (
	tagCluster      = "KubernetesCluster"
	tagGroup        = "kops.k8s.io/instancegroup"
	tagControlPlane = "k8s.io/role/control-plane"
	tagMaster       = "k8s.io/role/master" // of older releases, still written by newer ones
	tagNode         = "k8s.io/role/node"
	tagAPIServer    = "k8s.io/role/apiserver"
	tagBastion      = "k8s.io/role/bastion"
)

// pageSize is the number of instances per page: AWS's maximum.
const pageSize = 1000

// Seeds returns the private IPs of running and pending instances with either control-plane tag, or an error if none.
func (p *Provider) Seeds(ctx context.Context) ([]netip.Addr, error) {
	instances, err := p.liveInstances(ctx, "control plane", filter("tag-key", tagControlPlane, tagMaster))
	if err != nil {
		return nil, fmt.Errorf("look up seeds of %s: %w", p.cluster, err)
	}
	seeds := privateAddrs(instances)
	if len(seeds) == 0 {
		return nil, fmt.Errorf("look up seeds of %s: no control-plane instance is tagged %s=%s in %s: %w",
			p.cluster, tagCluster, p.cluster, p.region, cloud.ErrNotFound)
	}
	return seeds, nil
}

// Workers returns the private IPs of live instances but the control plane and bastions. Like protokube, it requires no
// role tag, which instances that kOps has not launched may lack (v1.35.2:protokube/pkg/protokube/aws_volume.go:140).
func (p *Provider) Workers(ctx context.Context) ([]netip.Addr, error) {
	instances, err := p.liveInstances(ctx, "workers")
	if err != nil {
		return nil, fmt.Errorf("look up workers of %s: %w", p.cluster, err)
	}
	return privateAddrs(slices.DeleteFunc(instances, func(i types.Instance) bool {
		return slices.ContainsFunc(i.Tags, func(t types.Tag) bool {
			key := aws.ToString(t.Key)
			return key == tagControlPlane || key == tagMaster || key == tagBastion
		})
	})), nil
}

// liveInstances returns the cluster's running and pending instances that match the filters.
func (p *Provider) liveInstances(ctx context.Context, what string, filters ...types.Filter) ([]types.Instance, error) {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	if err := p.authenticate(ctx); err != nil {
		return nil, err
	}
	return p.instances(ctx, &recorder{}, what, append([]types.Filter{filter("instance-state-name", "pending", "running")}, filters...)...)
}

// privateAddrs returns the addresses of the instances that have one, sorted.
func privateAddrs(instances []types.Instance) (addrs []netip.Addr) {
	for _, i := range instances {
		if a := privateAddr(i); a.IsValid() {
			addrs = append(addrs, a)
		}
	}
	slices.SortFunc(addrs, netip.Addr.Compare)
	return slices.Compact(addrs)
}

// instances returns the cluster's instances that match the filters.
func (p *Provider) instances(ctx context.Context, r *recorder, what string, filters ...types.Filter) ([]types.Instance, error) {
	in := &ec2.DescribeInstancesInput{
		MaxResults: aws.Int32(pageSize),
		Filters:    append([]types.Filter{filter("tag:"+tagCluster, p.cluster)}, filters...),
	}
	reservations, err := callPages(ctx, r, describeInstances, what, p.ec2.DescribeInstances, in, &in.NextToken,
		func(out *ec2.DescribeInstancesOutput) ([]types.Reservation, *string) {
			return out.Reservations, out.NextToken
		})

	var all []types.Instance
	for _, reservation := range reservations {
		all = append(all, reservation.Instances...)
	}
	return all, err
}

// Self identifies this instance from its metadata and tags. The cluster need not be configured.
func (p *Provider) Self(ctx context.Context) (cloud.Self, error) {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	r := &recorder{}
	doc, err := call(ctx, r, metadata, "identity document", p.imds.GetInstanceIdentityDocument, &imds.GetInstanceIdentityDocumentInput{})
	if err != nil {
		return cloud.Self{}, fmt.Errorf("read the identity document from the instance metadata: %w", err)
	}
	self := cloud.Self{Name: doc.InstanceID}
	if self.Addr, err = netip.ParseAddr(doc.PrivateIP); err != nil {
		return cloud.Self{}, fmt.Errorf("instance %s: metadata has no private address: %w", doc.InstanceID, cloud.ErrNotFound)
	}
	if err := p.authenticate(ctx); err != nil {
		return cloud.Self{}, fmt.Errorf("look up instance %s: %w", self.Name, err)
	}
	out, err := call(ctx, r, describeInstances, self.Name, p.ec2.DescribeInstances, &ec2.DescribeInstancesInput{InstanceIds: []string{self.Name}})
	if err != nil {
		return cloud.Self{}, fmt.Errorf("look up instance %s: %w", self.Name, err)
	}
	for _, reservation := range out.Reservations {
		for _, i := range reservation.Instances {
			self.Cluster = tagsOf(i.Tags)[tagCluster]
		}
	}
	if self.Cluster == "" {
		return cloud.Self{}, fmt.Errorf("instance %s has no tag %s: %w", self.Name, tagCluster, cloud.ErrNotFound)
	}
	return self, nil
}

func filter(name string, values ...string) types.Filter {
	return types.Filter{Name: aws.String(name), Values: values}
}

// privateAddr returns an instance's private address, preferably IPv4; zero if it has none yet.
func privateAddr(i types.Instance) netip.Addr {
	a, err := netip.ParseAddr(aws.ToString(i.PrivateIpAddress))
	if err != nil {
		a, _ = netip.ParseAddr(aws.ToString(i.Ipv6Address))
	}
	return a
}

func tagsOf(list []types.Tag) map[string]string {
	tags := make(map[string]string, len(list))
	for _, t := range list {
		tags[aws.ToString(t.Key)] = aws.ToString(t.Value)
	}
	return tags
}
