package aws

import (
	"context"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// openSecurityGroups allows the load balancer to reach the services on the control plane, and the workers to reach the load
// balancer, if it has security groups at all. The rules are kOps's own (v1.36.2, pkg/model/awsmodel/api_loadbalancer.go:538
// and 624-656), and like kOps it changes the one security group that is for this load balancer: never those of
// additionalSecurityGroups, which others use, too.
func (o *Operator) openSecurityGroups(ctx context.Context, lb types.LoadBalancer, want cloud.Exposure, services []service) error {
	if len(lb.SecurityGroups) == 0 {
		return nil
	}
	sgs, err := o.clusterSecurityGroups(ctx)
	if err != nil {
		return err
	}
	named := func(prefixes ...string) (ids []string) {
		for _, g := range sgs {
			for _, p := range prefixes {
				if aws.ToString(g.GroupName) == p+"."+o.cluster {
					ids = append(ids, aws.ToString(g.GroupId))
				}
			}
		}
		return ids
	}
	balancerGroups := named("api-elb")
	if want.BalancerGroup != "" {
		balancerGroups = []string{want.BalancerGroup}
	}
	at := slices.IndexFunc(balancerGroups, func(id string) bool { return slices.Contains(lb.SecurityGroups, id) })
	if at < 0 {
		return fmt.Errorf("the load balancer has the security groups %v, but neither api-elb.%s nor the spec's securityGroupOverride; run kops update cluster to correct them: %w",
			lb.SecurityGroups, o.cluster, cloud.ErrUsage)
	}
	for _, member := range sortedUnique(append(named("masters", "control-plane"), want.ControlPlaneGroups...)) {
		for _, s := range services {
			if err := o.authorizeRule(ctx, member, ec2types.IpPermission{
				IpProtocol: aws.String("tcp"), FromPort: &s.port, ToPort: &s.port,
				UserIdGroupPairs: []ec2types.UserIdGroupPair{{GroupId: &balancerGroups[at]}},
			}); err != nil {
				return err
			}
		}
	}
	for _, workers := range sortedUnique(append(named("nodes"), want.WorkerGroups...)) {
		if err := o.authorizeRule(ctx, balancerGroups[at], ec2types.IpPermission{
			IpProtocol: aws.String("-1"), UserIdGroupPairs: []ec2types.UserIdGroupPair{{GroupId: &workers}},
		}); err != nil {
			return err
		}
	}
	return nil
}
