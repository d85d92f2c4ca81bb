package aws

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/servicequotas"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

var _ cloud.QuotaReader = (*Provider)(nil)

// quotaTimeout bounds the read of one quota. A network that reaches AWS only through VPC endpoints may have none for Service Quotas.
const quotaTimeout = 15 * time.Second

// quotaClasses are the instance families that share a quota, with its codes ("Amazon EC2 instance type quotas"). A family is in the first
// class that has one of its prefixes. Mac instances run on Dedicated Hosts, and count against none.
var quotaClasses = []struct {
	name, prefixes, onDemand, spot string
}{
	{"Mac", "mac", "", ""},
	{"DL", "dl", "L-6E869C2A", "L-85EED4F7"},
	{"F", "f", "L-74FC7D96", "L-88CF9481"},
	{"G and VT", "g vt", "L-DB2E81BA", "L-3819A6DF"},
	{"High Memory", "u", "L-43DA4232", ""},
	{"HPC", "hpc", "L-F7808C92", ""},
	{"Inf", "inf", "L-1945791B", "L-B5D1601B"},
	{"P", "p", "L-417A185B", "L-7212CCBC"},
	{"Trn", "trn", "L-2C3B7624", "L-6B0D517C"},
	{"X", "x", "L-7295265B", "L-E3A00192"},
	{"Standard", "a c d h i m r t z", "L-1216C47A", "L-34B43A08"},
}

// quotaOf returns the code and the name of the quota that an instance counts against. The code is empty if there is none.
func quotaOf(i ec2types.Instance) (code, name string) {
	isOfFamily := func(prefix string) bool { return strings.HasPrefix(string(i.InstanceType), prefix) }

	for _, c := range quotaClasses {
		if !slices.ContainsFunc(strings.Fields(c.prefixes), isOfFamily) {
			continue
		}
		if i.InstanceLifecycle == ec2types.InstanceLifecycleTypeSpot {
			return c.spot, c.name + " Spot Instances"
		}
		return c.onDemand, c.name + " On-Demand Instances"
	}

	return "", ""
}

// VCPUQuotas returns the quotas against which the cluster's workers count. It lists the region's other instances only once it has read
// those quotas. Capacity Reservations that no instance uses count against a quota too, and are left out.
func (p *Provider) VCPUQuotas(ctx context.Context) ([]cloud.VCPUQuota, error) {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()

	counts := filter("instance-state-name", "pending", "running")
	own, err := p.instances(ctx, &recorder{}, tagCluster+"="+p.cluster, counts)
	if err != nil {
		return nil, err
	}

	byCode := map[string]cloud.VCPUQuota{}
	for _, i := range own {
		code, name := quotaOf(i)
		_, isRead := byCode[code]
		if code == "" || isRead || roleFromTags(tagsOf(i.Tags)) != cluster.RoleNode {
			continue
		}

		limit, err := p.readQuota(ctx, code)
		if err != nil {
			return nil, err
		}
		byCode[code] = cloud.VCPUQuota{Name: name, Limit: limit, VCPUs: map[string]int{}}
	}
	if len(byCode) == 0 {
		return nil, nil
	}

	in := &ec2.DescribeInstancesInput{MaxResults: aws.Int32(pageSize), Filters: []ec2types.Filter{counts}}
	reservations, err := callPages(ctx, &recorder{}, describeInstances, p.region, p.ec2.DescribeInstances, in, &in.NextToken,
		func(out *ec2.DescribeInstancesOutput) ([]ec2types.Reservation, *string) {
			return out.Reservations, out.NextToken
		})
	if err != nil {
		return nil, err
	}

	for _, r := range reservations {
		for _, i := range r.Instances {
			code, _ := quotaOf(i)
			if q, isRead := byCode[code]; isRead && i.CpuOptions != nil {
				q.VCPUs[aws.ToString(i.InstanceId)] = int(aws.ToInt32(i.CpuOptions.CoreCount) * aws.ToInt32(i.CpuOptions.ThreadsPerCore))
			}
		}
	}

	return slices.SortedFunc(maps.Values(byCode), func(a, b cloud.VCPUQuota) int { return strings.Compare(a.Name, b.Name) }), nil
}

// readQuota returns the value of one of EC2's quotas. The client is made here, so that the linker leaves it out of muster-peer.
func (p *Provider) readQuota(ctx context.Context, code string) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, quotaTimeout)
	defer cancel()

	in := &servicequotas.GetServiceQuotaInput{ServiceCode: aws.String("ec2"), QuotaCode: &code}
	out, err := callUnrecorded(ctx, getQuota, code, servicequotas.NewFromConfig(p.config).GetServiceQuota, in)
	if err != nil {
		return 0, err
	}
	if out.Quota == nil || out.Quota.Value == nil {
		return 0, fmt.Errorf("%s returned no value for %s", getQuota, code)
	}

	return int(*out.Quota.Value), nil
}
