package aws

import (
	"context"
	"fmt"

	"github.com/aws/aws-sdk-go-v2/aws"
	elbv2 "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
)

// AttachTargetGroups is the part of [Operator.Expose] that is left where Terraform manages the API's load balancer: it attaches
// the control plane to the target groups of the listeners for kops-controller and Cilium's etcd. It creates nothing, and skips a
// port without a listener.
func (o *Operator) AttachTargetGroups(ctx context.Context, balancer string) (err error) {
	ctx, cancel := context.WithTimeout(ctx, o.timeout)
	defer cancel()
	defer func() { err = wrap(err, "attach the control plane to the target groups of %s", balancer) }()
	if _, err := o.apiBalancer(ctx, balancer); err != nil {
		return err
	}
	found, err := callUnrecorded(ctx, describeListeners, balancer, o.elbv2.DescribeListeners, &elbv2.DescribeListenersInput{LoadBalancerArn: &balancer})
	if err != nil {
		return err
	}
	for _, l := range found.Listeners {
		port := aws.ToInt32(l.Port)
		if port != kopsController.port && port != ciliumEtcd.port {
			continue
		}
		for _, group := range listenerTargetGroups(l) {
			if err := o.attachTargetGroup(ctx, group); err != nil {
				return fmt.Errorf("port %d: %w", port, err)
			}
		}
	}
	return nil
}
