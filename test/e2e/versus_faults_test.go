//go:build linux

package e2e

import (
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	elbv2 "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbv2types "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/test/e2e/aws"
	"github.com/muster-dev/muster/test/e2e/vpc"
)

// A rollFault has to stop the replacement of the workers.
type rollFault struct {
	name   string
	inject func(*cluster) (repair func())
	// timeout is how long each tool waits for a new node and for validation; by default, for one validation.
	timeout time.Duration
	// kops and muster are the patterns of the cause in each tool's output.
	kops, muster string
}

var rollFaults = []rollFault{
	{
		name: "pending-critical-pod", inject: deployFault("pending-critical-pod", "/api/v1/namespaces/kube-system/pods/unschedulable"),
		kops: `system-cluster-critical pod "unschedulable" is pending`, muster: `kube-system/unschedulable`,
	},
	{
		name: "worker-not-ready", inject: stopKubelet(worker),
		kops: `node "i-\w+" of role "node" is not ready`, muster: `i-\w+ is not Ready`,
	},
	{
		name: "control-plane-not-ready", inject: stopKubelet(controlPlane),
		kops: `node "i-\w+" of role "control-plane" is not ready`, muster: `i-\w+ is not Ready`,
	},
	{
		name: "no-scheduler", inject: removeScheduler,
		kops: `node "i-\w+" is missing kube-scheduler pod`, muster: `has no ready kube-scheduler pod`,
	},
	{
		name: "network-unavailable", inject: reportNetworkUnavailable,
		kops: `node "i-\w+" of role "node" is not ready`, muster: `i-\w+ has the condition NetworkUnavailable`,
	},
	{
		name: "group-too-small", inject: scaleOutInVain,
		kops: `InstanceGroup "\S+" did not have enough nodes`, muster: `has Launch suspended`,
	},
	{
		name: "never-registers", inject: func(c *cluster) func() { return c.breakAWS(aws.Faults{BootDelay: time.Hour}) },
		kops: `machine "i-\w+" has not yet joined`, muster: `i-\w+ has not registered`,
	},
	{
		name: "crashing-cni", inject: deployFault("crashing-cni", "/apis/apps/v1/namespaces/kube-system/daemonsets/crashing-cni"), timeout: workerRecovery,
		kops: `system-node-critical pod "crashing-cni-\w+" is not ready`, muster: `kube-system/crashing-cni-\w+`,
	},
	{
		name: "deregistration-denied", inject: denyDeregistration, timeout: workerRecovery,
		kops: `error deregistering instance.*AccessDenied`, muster: `elasticloadbalancing:(DescribeTargetHealth|DeregisterTargets)`,
	},
	{
		name: "blocked-budget", inject: deployFault("blocked-budget", "/apis/policy/v1/namespaces/default/poddisruptionbudgets/web"), timeout: workerRecovery,
		kops: `violate the pod's disruption budget`, muster: `PodDisruptionBudget default/web`,
	},
}

// deployFault applies a manifest in testdata. The repair deletes an object.
func deployFault(manifest, path string) func(*cluster) func() {
	return func(c *cluster) func() {
		c.deploy("testdata/" + manifest + ".yaml")
		return func() { c.must(c.kube.CoreV1().RESTClient().Delete().AbsPath(path).Do(c.Context()).Error()) }
	}
}

func stopKubelet(role vpc.Role) func(*cluster) func() {
	return func(c *cluster) func() {
		i := c.running(role)[0]
		c.shell(i, "systemctl stop kubelet")
		c.must(c.awaitNotReady(i))
		return func() { c.shell(i, "systemctl start kubelet") }
	}
}

func removeScheduler(c *cluster) func() {
	i := c.running(controlPlane)[0]
	c.shell(i, "mv /etc/kubernetes/manifests/kube-scheduler.manifest /")
	c.await("the scheduler's pod to be deleted", time.Minute, func() error {
		if _, err := c.kube.CoreV1().Pods(metav1.NamespaceSystem).Get(c.Context(), "kube-scheduler-"+i.ID, metav1.GetOptions{}); err == nil {
			return errors.New("it exists")
		}
		return nil
	})
	return func() { c.shell(i, "mv /kube-scheduler.manifest /etc/kubernetes/manifests/") }
}

func reportNetworkUnavailable(c *cluster) func() {
	report := func(status string) {
		patch := fmt.Appendf(nil, `{"status": {"conditions": [{"type": "NetworkUnavailable", "status": %q}]}}`, status)
		_, err := c.kube.CoreV1().Nodes().Patch(c.Context(), c.running(worker)[0].ID, types.StrategicMergePatchType, patch, metav1.PatchOptions{}, "status")
		c.must(err)
	}
	report("True")
	return func() { report("False") }
}

// scaleOutInVain asks for a worker that Auto Scaling does not launch.
func scaleOutInVain(c *cluster) func() {
	api, group := autoscaling.NewFromConfig(c.operator), c.workerGroup()
	resize := func(size int) {
		_, err := api.SetDesiredCapacity(c.Context(), &autoscaling.SetDesiredCapacityInput{AutoScalingGroupName: &group, DesiredCapacity: new(int32(size))})
		c.must(err)
	}
	_, err := api.SuspendProcesses(c.Context(), &autoscaling.SuspendProcessesInput{AutoScalingGroupName: &group, ScalingProcesses: []string{"Launch"}})
	c.must(err)
	resize(len(c.workerImages) + 1)
	return func() {
		resize(len(c.workerImages))
		_, err := api.ResumeProcesses(c.Context(), &autoscaling.ResumeProcessesInput{AutoScalingGroupName: &group})
		c.must(err)
	}
}

// denyDeregistration puts the workers into a target group, as externalLoadBalancers does, to which the operator has no access.
func denyDeregistration(c *cluster) func() {
	elb, scaling, group := elbv2.NewFromConfig(c.operator), autoscaling.NewFromConfig(c.operator), c.workerGroup()
	balancers, err := elb.DescribeLoadBalancers(c.Context(), nil)
	c.must(err)
	created, err := elb.CreateTargetGroup(c.Context(), &elbv2.CreateTargetGroupInput{
		Name: new("ingress"), VpcId: balancers.LoadBalancers[0].VpcId, Protocol: elbv2types.ProtocolEnumTcp, Port: new(int32(30080)),
	})
	c.must(err)
	arns := []string{*created.TargetGroups[0].TargetGroupArn}
	_, err = scaling.AttachLoadBalancerTargetGroups(c.Context(), &autoscaling.AttachLoadBalancerTargetGroupsInput{AutoScalingGroupName: &group, TargetGroupARNs: arns})
	c.must(err)
	allow := c.breakAWS(aws.Faults{Denies: func(form url.Values) bool { return form.Get("TargetGroupArn") == arns[0] }})
	return func() {
		allow()
		_, err := scaling.DetachLoadBalancerTargetGroups(c.Context(), &autoscaling.DetachLoadBalancerTargetGroupsInput{AutoScalingGroupName: &group, TargetGroupARNs: arns})
		c.must(err)
	}
}

func (c *cluster) breakAWS(f aws.Faults) (repair func()) {
	c.aws.SetFaults(f)
	return func() { c.aws.SetFaults(aws.Faults{}) }
}

// workerGroup returns the name of the Auto Scaling group of the oldest worker, which may be detached.
func (c *cluster) workerGroup() string { return c.running(worker)[0].Group + "." + clusterName }
