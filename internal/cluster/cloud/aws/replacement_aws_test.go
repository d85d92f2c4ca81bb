//go:build kops

package aws_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	"github.com/muster-dev/muster/internal/testing/awstest"
)

// targetIDs returns the targets of the first load balancer of a group, except those that leave it.
func targetIDs(t *testing.T, o *aws.Operator, group string) (all []string) {
	t.Helper()

	groups, err := o.TargetsOfGroup(t.Context(), group)
	if err != nil || len(groups) == 0 {
		t.Fatalf("the load balancers of %s are %v: %v", group, groups, err)
	}
	for _, target := range groups[0].Targets {
		if target.Health != cloud.TargetDraining {
			all = append(all, target.ID)
		}
	}

	return all
}

// Only the emulation's control plane has load balancers. The operator does not look at a group's role.
func TestAWSAGroupWithAReplacementIsRestoredAfterAKillBeforeEachChange(t *testing.T) {
	emulator := awstest.Start(t)
	w := awstest.NewCluster(t, "lyra.k8s.local", awstest.NetworkBalancer)
	w.AddGroup(controlPlane, 1)
	group := func() cloud.Group { return groupNamed(t, observe(t, w.Cluster), controlPlane.Group) }

	for n, killed := int32(1), true; killed; n++ {
		before, ctx := group(), t.Context()
		old, dying, o := ids(before)[0], operateUntil(t, emulator, w.Cluster, n), operate(t, w.Cluster)
		isDetached := func(i cloud.Instance) bool { return i.ID == old && i.Detached }

		killed = dying.AddReplacement(ctx, before.ID, old) != nil
		if !killed && !slices.Contains(targetIDs(t, o, before.ID), old) {
			t.Fatalf("%s has left its load balancer with the launch of its replacement", old)
		}
		killed = killed || dying.RemoveSurplus(ctx, before.ID, old, old) != nil

		// The next process has a replacement launched unless the old instance counts as detached.
		if !slices.ContainsFunc(group().Instances, isDetached) {
			twice(t, "add a replacement", func() error { return o.AddReplacement(ctx, before.ID, old) })
		}
		g := group()
		if g.Desired != 1 || len(ids(g)) != 2 || !slices.ContainsFunc(g.Instances, isDetached) {
			t.Fatalf("killed before change %d, the group is %+v; want its own size, and a replacement for %s", n, g, old)
		}

		twice(t, "remove the surplus", func() error { return o.RemoveSurplus(ctx, g.ID, old, old) })
		twice(t, "terminate", func() error { return o.Terminate(ctx, old) })
		g = group()
		if len(g.Replacing) > 0 || g.Min != 1 || g.Desired != 1 || g.Max != 1 || len(ids(g)) != 1 || ids(g)[0] == old {
			t.Fatalf("killed before change %d, the group ends as %+v; want the replacement alone", n, g)
		}
	}
}

func TestAWSAReplacementIsTakenBackWithoutTouchingTheOldInstance(t *testing.T) {
	awstest.Start(t)
	w := awstest.NewCluster(t, "lyra.k8s.local", awstest.NetworkBalancer)
	w.AddGroup(controlPlane, 1)
	group := func() cloud.Group { return groupNamed(t, observe(t, w.Cluster), controlPlane.Group) }
	o, ctx, before := operate(t, w.Cluster), t.Context(), group()
	old := ids(before)[0]

	twice(t, "add a replacement", func() error { return o.AddReplacement(ctx, before.ID, old) })
	added := slices.DeleteFunc(ids(group()), func(id string) bool { return id == old })
	twice(t, "terminate the surplus", func() error { return o.TerminateSurplus(ctx, before.ID, old, added[0]) })

	g := group()
	if len(g.Replacing) > 0 || g.Min != 1 || g.Max != 1 || !slices.Equal(ids(g), []string{old}) || !slices.Contains(targetIDs(t, o, g.ID), old) {
		t.Errorf("the group ends as %+v; want %s alone, in its load balancer", g, old)
	}
}

func TestAWSFindsTheTargetsBehindADNSName(t *testing.T) {
	awstest.Start(t)
	w := awstest.NewCluster(t, "lyra.k8s.local", awstest.NetworkBalancer)
	w.AddGroup(controlPlane, 2)
	o := operate(t, w.Cluster)

	found, err := w.ELBv2.DescribeLoadBalancers(t.Context(), &elasticloadbalancingv2.DescribeLoadBalancersInput{LoadBalancerArns: []string{w.Balancer}})
	if err != nil {
		t.Fatal(err)
	}
	groups, err := o.TargetsBehind(t.Context(), *found.LoadBalancers[0].DNSName)
	if err != nil || len(groups) != 2 || len(groups[0].Targets) != 2 {
		t.Errorf("behind %s are %+v, %v; want two target groups with two targets", *found.LoadBalancers[0].DNSName, groups, err)
	}

	listed, err := w.ELBv2.DescribeTargetGroups(t.Context(), &elasticloadbalancingv2.DescribeTargetGroupsInput{LoadBalancerArn: &w.Balancer})
	if err != nil {
		t.Fatal(err)
	}
	arn := *listed.TargetGroups[0].TargetGroupArn
	if groups, err := o.TargetsBehind(t.Context(), arn); err != nil || len(groups) != 1 || len(groups[0].Targets) != 2 {
		t.Errorf("in %s are %+v, %v; want two targets", arn, groups, err)
	}

	for _, name := range []string{arn + "0", "shop.example.com", "192.0.2.1", "internal-gone-123.us-east-1.elb.amazonaws.com"} {
		if groups, err := o.TargetsBehind(t.Context(), name); !errors.Is(err, cloud.ErrNotFound) {
			t.Errorf("behind %s are %+v, %v; want that it is not found", name, groups, err)
		}
	}
}
