//go:build linux

package e2e

import (
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
)

// wantSpotWorkers checks that EC2 reports each worker as a Spot Instance, which is how kops-controller and Muster learn of it.
func wantSpotWorkers(c *cluster) {
	described, err := ec2.NewFromConfig(c.operator).DescribeInstances(c.Context(), &ec2.DescribeInstancesInput{})
	c.must(err)

	spot := 0
	for _, reservation := range described.Reservations {
		for _, i := range reservation.Instances {
			spot += count(i.InstanceLifecycle == types.InstanceLifecycleTypeSpot)
		}
	}
	if spot != len(c.workerImages) {
		c.Fatalf("the cluster has %d Spot Instances, want %d", spot, len(c.workerImages))
	}
}
