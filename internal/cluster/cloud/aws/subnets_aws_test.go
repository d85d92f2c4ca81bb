//go:build kops

package aws_test

import (
	"net/netip"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	"github.com/muster-dev/muster/internal/testing/awstest"
)

func TestAWSShowsHowFullAGroupsSubnetsAre(t *testing.T) {
	awstest.Start(t)
	w := awstest.NewCluster(t, "lyra.k8s.local", awstest.NetworkBalancer)
	w.AddGroup(gossiping, 2)
	g := groupNamed(t, observe(t, w.Cluster), gossiping.Group)
	if len(g.Subnets) != 1 || g.Instances[0].AddressCount != 1 {
		t.Fatalf("subnets %v, instance %+v", g.Subnets, g.Instances[0])
	}
	p, err := aws.New(t.Context(), aws.Config{Cluster: w.Cluster})
	if err != nil {
		t.Fatal(err)
	}
	subnets, err := p.Subnets(t.Context(), g.Subnets[0])
	if err != nil || len(subnets) != 1 {
		t.Fatalf("got %v, %v; want the VPC's only subnet", subnets, err)
	}
	const usable = 4096 - 5
	if s := subnets[0]; s.ID != w.Subnet || s.CIDR != netip.MustParsePrefix("10.9.0.0/20") || s.Free > usable-2 || s.Free < usable-10 {
		t.Errorf("got %+v", s)
	}
}
