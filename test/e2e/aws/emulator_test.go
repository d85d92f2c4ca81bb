//go:build linux && kops

package aws

import (
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	"github.com/muster-dev/muster/internal/testing/awstest"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// An instance that was listed as anything else would count as running again, and Muster would replace it a second time.
func TestAnInstanceThatItsGroupTerminatesIsTerminatingUntilItIsGone(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	python, err := fixture.Python()
	if err != nil {
		fixture.Missing(t, "%v", err)
	}
	emulator, err := awstest.NewEmulatorWithRules(python, EmulatorRules)
	must(err)
	t.Cleanup(emulator.Close)
	awstest.Environ(t, emulator.URL)

	c := awstest.NewCluster(t, "atlas.k8s.local", awstest.NoBalancer)
	workers := awstest.UserData{Release: "1.36.2", Group: "nodes", Role: "Node"}
	c.AddGroup(workers, 2)

	for n, id := range c.InstanceIDs(workers) {
		if hasHook := n > 0; hasHook {
			_, err = c.ASG.PutLifecycleHook(t.Context(), &autoscaling.PutLifecycleHookInput{
				AutoScalingGroupName: new("nodes.atlas.k8s.local"), LifecycleHookName: new("drain"),
				LifecycleTransition: new("autoscaling:EC2_INSTANCE_TERMINATING"), HeartbeatTimeout: new(int32(300)),
			})
			must(err)
		}

		_, err = c.ASG.TerminateInstanceInAutoScalingGroup(t.Context(), &autoscaling.TerminateInstanceInAutoScalingGroupInput{
			InstanceId: &id, ShouldDecrementDesiredCapacity: new(false),
		})
		must(err)

		for deadline := time.Now().Add(time.Minute); ; time.Sleep(200 * time.Millisecond) {
			listed, err := c.ASG.DescribeAutoScalingInstances(t.Context(), &autoscaling.DescribeAutoScalingInstancesInput{InstanceIds: []string{id}})
			must(err)
			if len(listed.AutoScalingInstances) == 0 {
				break
			}

			state := *listed.AutoScalingInstances[0].LifecycleState
			if !strings.HasPrefix(state, "Terminating") || time.Now().After(deadline) {
				t.Errorf("instance %d is %s", n, state)
				break
			}
		}
	}
}
