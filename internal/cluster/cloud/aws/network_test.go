package aws

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// kopsRules returns security groups with the rules on the workers' way to port 3988 that kOps v1.36.2 gives them
// (pkg/model/awsmodel/api_loadbalancer.go), and others without any.
func kopsRules(workers, members []string, others ...string) map[string]types.SecurityGroup {
	sgs := map[string]types.SecurityGroup{}
	add := func(id string, ingress ...types.IpPermission) {
		out := types.IpPermission{IpProtocol: new("-1"), IpRanges: []types.IpRange{{CidrIp: new("0.0.0.0/0")}}}
		sgs[id] = types.SecurityGroup{GroupName: &id, IpPermissions: append(sgs[id].IpPermissions, ingress...), IpPermissionsEgress: []types.IpPermission{out}}
	}
	for _, id := range workers {
		add(id)
		add("api-elb", types.IpPermission{IpProtocol: new("-1"), UserIdGroupPairs: []types.UserIdGroupPair{{GroupId: &id}}})
	}
	for _, id := range members {
		add(id, types.IpPermission{IpProtocol: new("tcp"), FromPort: new(int32(3988)), ToPort: new(int32(3988)), UserIdGroupPairs: []types.UserIdGroupPair{{GroupId: new("api-elb")}}})
	}
	for _, id := range others {
		add(id)
	}
	return sgs
}

func TestTheWorkersWayIsKnownWhereSecurityGroupsDiffer(t *testing.T) {
	nodes, masters := []string{"nodes"}, []string{"masters"}
	workers, members := []string{"nodes", "batch"}, []string{"masters", "chosen"}
	for name, tt := range map[string]struct {
		workers, members []string // of each instance group, its security group
		aside            []cloud.LoadBalancer
		sgs              map[string]types.SecurityGroup
		in, out          cloud.Answer // to the load balancer, and from there
	}{
		"beside an ingress":                 {nodes, masters, []cloud.LoadBalancer{{Unmanaged: true, SecurityGroups: []string{"office"}}}, kopsRules(nodes, masters, "office"), cloud.Yes, cloud.Yes},
		"with a securityGroupOverride":      {workers, members, nil, kopsRules(workers, members), cloud.Yes, cloud.Yes},
		"some workers have no rule":         {workers, members, nil, kopsRules(nodes, members, "batch"), cloud.Unknown, cloud.Yes},
		"a control-plane node has no rule":  {workers, members, nil, kopsRules(workers, masters, "chosen"), cloud.Yes, cloud.Unknown},
		"an unpruned one hides no bad rule": {nodes, masters, []cloud.LoadBalancer{{Unmanaged: true}}, kopsRules(nodes, nil, "masters"), cloud.Yes, cloud.No},
	} {
		t.Run(name, func(t *testing.T) {
			var groups []*group
			for role, ids := range map[cluster.Role][]string{cluster.RoleNode: tt.workers, cluster.RoleControlPlane: tt.members} {
				for _, id := range ids {
					groups = append(groups, &group{Role: role, sgs: []string{id}})
				}
			}
			n := networkRules(parties(groups, append(tt.aside, cloud.LoadBalancer{SecurityGroups: []string{"api-elb"}})), tt.sgs)
			in, out := n.Allows(cloud.PartyWorkers, cloud.PartyLoadBalancer, "tcp", 3988), n.Allows(cloud.PartyLoadBalancer, cloud.PartyControlPlane, "tcp", 3988)
			if in != tt.in || out != tt.out {
				t.Errorf("to the load balancer %s, from there %s; want %s and %s of %+v", in, out, tt.in, tt.out, n)
			}
		})
	}
}
