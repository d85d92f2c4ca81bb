//go:build kops

package kopstest

import (
	"os"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"

	musteraws "github.com/muster-dev/muster/internal/cluster/cloud/aws"
	"github.com/muster-dev/muster/internal/testing/awstest"
)

func TestAWSKeepsTheRulesOfTheFake(t *testing.T) {
	awstest.Start(t)
	w := awstest.NewCluster(t, emulated, awstest.NetworkBalancer)
	w.AddGroup(members, 1)
	w.AddGroup(before, 2)
	if _, err := w.ASG.PutWarmPool(t.Context(), &autoscaling.PutWarmPoolInput{AutoScalingGroupName: aws.String("nodes-a." + emulated), MinSize: aws.Int32(1)}); err != nil {
		t.Fatal(err)
	}
	// As kOps gives each group (v1.36.2, pkg/model/awsmodel/nodeterminationhandler.go:99).
	if _, err := w.ASG.PutLifecycleHook(t.Context(), &autoscaling.PutLifecycleHookInput{
		AutoScalingGroupName: aws.String("nodes-a." + emulated), LifecycleHookName: aws.String("nodes-a-NTHLifecycleHook"),
		LifecycleTransition: aws.String("autoscaling:EC2_INSTANCE_TERMINATING"), HeartbeatTimeout: aws.Int32(300), DefaultResult: aws.String("CONTINUE"),
	}); err != nil {
		t.Fatal(err)
	}
	w.Update(after)
	c := musteraws.Config{Cluster: emulated, Backoff: 20 * time.Millisecond, Timeout: time.Minute}
	p, err := musteraws.New(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	o, err := musteraws.NewOperator(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	h := struct {
		*musteraws.Provider
		*musteraws.Operator
	}{p, o}
	checkRules(t, h)
	checkHealth(t, h, os.Getenv(TrueHealth) != "")
}
