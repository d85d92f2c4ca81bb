package kopstest

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// The status messages of scaling activities that find no room (https://github.com/kubernetes/kops/pull/15778,
// https://github.com/PrairieLearn/PrairieLearn/issues/3271).
const (
	noVCPUs = "You have requested more vCPU capacity than your current vCPU limit of %d allows for the instance bucket that the specified " +
		"instance type belongs to. Please visit http://aws.amazon.com/contact-us/ec2-request to request an adjustment to this limit. " +
		"Launching EC2 instance failed."
	noAddresses = "There are not enough free addresses in subnet '%s' to satisfy the requested number of instances. Launching EC2 instance failed."
)

// VCPUsPerInstance is the size of every instance of a [FakeAWS].
const VCPUsPerInstance = 4

// FakeQuota is the vCPU quota that all instances count against, except the stopped ones of a warm pool.
type FakeQuota struct {
	Limit int
	// Others is how many vCPUs the account uses outside the cluster.
	Others int
	// Denied means that the operator's policy does not allow reading it.
	Denied bool
}

// FakeSubnet is the subnet of all instances.
type FakeSubnet struct {
	// Others is how many of its [SubnetAddresses] are in use outside the cluster.
	Others int
	// PerInstance is how many addresses an instance takes with those for its pods. A launch needs only the first one.
	PerInstance int
}

const (
	subnetID = "subnet-0a1b2c3d"
	// SubnetAddresses are those of a /22, of which AWS reserves five (VPC User Guide, "Subnet CIDR blocks").
	SubnetAddresses = 1024 - 5
)

// whyNoRoom returns why EC2 would refuse the next instance; empty if it would not.
func (s *FakeState) whyNoRoom() string {
	switch {
	case s.Quota != nil && s.quota().Used()+VCPUsPerInstance > s.Quota.Limit:
		return fmt.Sprintf(noVCPUs, s.Quota.Limit)
	case s.Subnet != nil && s.freeAddresses() == 0:
		return fmt.Sprintf(noAddresses, subnetID)
	}
	return ""
}

// retryLaunches lets the groups that have found no room try again, as Auto Scaling keeps doing.
func (s *FakeState) retryLaunches() {
	for _, g := range s.Groups {
		if g.Refusal != "" {
			s.fill(g.Name)
		}
	}
}

func (s *FakeState) quota() cloud.VCPUQuota {
	q := cloud.VCPUQuota{Name: "Standard On-Demand Instances", Limit: s.Quota.Limit, VCPUs: map[string]int{"i-others": s.Quota.Others}}
	for _, i := range s.Instances {
		if !i.Warm {
			q.VCPUs[i.ID] = VCPUsPerInstance
		}
	}
	return q
}

func (s *FakeState) freeAddresses() int {
	return max(SubnetAddresses-s.Subnet.Others-len(s.Instances)*s.Subnet.PerInstance, 0)
}

// VCPUQuotas implements [cloud.QuotaReader].
func (p FakeAWS) VCPUQuotas(ctx context.Context) ([]cloud.VCPUQuota, error) {
	s, err := p.Read(ctx)
	switch {
	case err != nil || s.Quota == nil:
		return nil, err
	case s.Quota.Denied:
		return nil, fmt.Errorf("servicequotas:GetServiceQuota: AccessDeniedException: %w", cloud.ErrDenied)
	}

	return []cloud.VCPUQuota{s.quota()}, nil
}

// Subnets implements [cloud.SubnetLister].
func (p FakeAWS) Subnets(ctx context.Context, id string) ([]cloud.Subnet, error) {
	s, err := p.Read(ctx)
	switch {
	case err != nil:
		return nil, err
	case s.Subnet == nil || id != subnetID:
		return nil, fmt.Errorf("subnet %s: %w", id, cloud.ErrNotFound)
	}

	return []cloud.Subnet{{ID: subnetID, CIDR: netip.MustParsePrefix("10.9.0.0/22"), Free: s.freeAddresses()}}, nil
}
