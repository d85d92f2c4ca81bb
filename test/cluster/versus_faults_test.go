package cluster

import (
	"context"
	"net/url"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	elbv2 "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	elbv2types "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// A fault is the one thing that is wrong with a cluster.
type fault struct {
	name string

	// Machines of a kind boot with the defect, except for the first few.
	defect defect
	kind   machineKind
	except int
	// inject breaks something else, until its test ends.
	inject func(*versus)
	// denied selects requests that AWS denies.
	denied func(url.Values) bool

	joinTimeout time.Duration // Muster's; shortTime by default
	// kops and muster are the patterns of the cause in each tool's output; see wantCause.
	kops, muster string
}

// The faults that stop both tools before any change come first, so that they have the workers from before the migration.
// Later ones have workers that [versus.reset] launched.
var faults = []fault{
	{
		name: "old worker is NotReady", defect: notReady, kind: oldWorkers, except: 2,
		kops: `node "INSTANCE" of role "node" is not ready`, muster: `INSTANCE is not Ready`,
	},
	{
		name: "control-plane node is NotReady", defect: notReady, kind: controlPlaneNodes, except: 2,
		kops: `node "INSTANCE" of role "control-plane" is not ready`, muster: `INSTANCE is not Ready`,
	},
	{
		name: "control-plane node has no scheduler", kind: controlPlaneNodes, except: 2, inject: removeScheduler,
		kops: `node "INSTANCE" is missing kube-scheduler pod`, muster: `INSTANCE.*kube-scheduler|kube-scheduler.*INSTANCE`,
	},
	{
		name: "CoreDNS is pending", inject: addPendingCoreDNS,
		kops: `pod "coredns-0" is pending`, muster: `kube-system/coredns-0`,
	},
	{
		name: "instance group is short of an instance", inject: loseAnInstance,
		kops: `InstanceGroup "` + workerGroup + `" did not have enough nodes`, muster: workerGroup + ` has Launch suspended`,
	},
	{
		name: "CNI pod crashes on new nodes", defect: crashingCNI, kind: newWorkers,
		kops: `pod "cilium-INSTANCE" is not ready`, muster: `kube-system/cilium-INSTANCE`,
	},
	{
		name: "CNI pod crashes after a good canary", defect: crashingCNI, kind: newWorkers, except: 1,
		kops: `pod "cilium-INSTANCE" is not ready`, muster: `kube-system/cilium-INSTANCE`,
	},
	{
		name: "network of new nodes is unavailable", defect: networkUnavailable, kind: newWorkers,
		kops: `node "INSTANCE" of role "node" is not ready`, muster: `INSTANCE has the condition NetworkUnavailable`,
	},
	{
		name: "new instances never register", defect: neverRegisters, kind: newWorkers,
		kops: `machine "INSTANCE" has not yet joined`, muster: `INSTANCE has not registered`,
	},
	{
		name: "PodDisruptionBudget allows no disruption", inject: addBlockingBudget, joinTimeout: ampleTime,
		kops: `violate the pod's disruption budget`, muster: `PodDisruptionBudget shop/web`,
	},
	{
		name: "deregistration is denied", inject: attachTargetGroup, denied: concernsTargetGroup, joinTimeout: ampleTime,
		kops: `error deregistering instance.*AccessDenied`, muster: `elasticloadbalancing:(DescribeTargetHealth|DeregisterTargets)`,
	},
	{
		name: "worker launched during the migration is NotReady", defect: notReady, kind: oldWorkers, except: 2,
		kops: `node "INSTANCE" of role "node" is not ready`, muster: `INSTANCE is not Ready`,
	},
}

// inject resets the cluster and injects a fault.
func (v *versus) inject(f fault) {
	v.Helper()
	v.reset(&machines{fault: f})
	if f.inject != nil {
		f.inject(v)
		v.must(v.machines.settle(v.Context()))
	}
}

func removeScheduler(v *versus) {
	v.must(v.kube.Client.CoreV1().Pods(metav1.NamespaceSystem).Delete(v.Context(), "kube-scheduler-"+v.machines.faultyInstance(), *metav1.NewDeleteOptions(0)))
}

// addPendingCoreDNS adds a pod without a node. There is no scheduler to give it one.
func addPendingCoreDNS(v *versus) {
	pod := kubetest.RunningPod(metav1.NamespaceSystem, "coredns-0", "", "coredns", map[string]string{"k8s-app": "kube-dns"})
	pod.Spec.PriorityClassName, pod.Status = "system-cluster-critical", corev1.PodStatus{}
	_, err := v.kube.Client.CoreV1().Pods(pod.Namespace).Create(v.Context(), &pod, metav1.CreateOptions{})
	v.must(err)
}

// loseAnInstance terminates a worker that Auto Scaling cannot replace.
func loseAnInstance(v *versus) {
	ctx, group := context.WithoutCancel(v.Context()), v.group(workerGroup)
	_, err := v.scaling.SuspendProcesses(ctx, &autoscaling.SuspendProcessesInput{AutoScalingGroupName: &group.ID, ScalingProcesses: []string{"Launch"}})
	v.must(err)
	v.Cleanup(func() {
		_, err := v.scaling.ResumeProcesses(ctx, &autoscaling.ResumeProcessesInput{AutoScalingGroupName: &group.ID})
		v.must(err)
	})
	lost := v.living(cluster.RoleNode)[0].ID
	_, err = v.site.ec2.TerminateInstances(ctx, &ec2.TerminateInstancesInput{InstanceIds: []string{lost}})
	v.must(err)
	v.machines.forget(lost)
}

func addBlockingBudget(v *versus) {
	ctx, budgets := context.WithoutCancel(v.Context()), v.kube.Client.PolicyV1().PodDisruptionBudgets("shop")
	_, err := budgets.Create(ctx, &policyv1.PodDisruptionBudget{
		ObjectMeta: metav1.ObjectMeta{Name: "web"},
		Spec:       policyv1.PodDisruptionBudgetSpec{MinAvailable: new(intstr.FromInt32(99)), Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": "web"}}},
	}, metav1.CreateOptions{})
	v.must(err)
	v.Cleanup(func() { v.must(budgets.Delete(ctx, "web", metav1.DeleteOptions{})) })
}

const targetGroup = "ingress"

// attachTargetGroup puts the workers behind a load balancer, as an instance group's externalLoadBalancers does.
func attachTargetGroup(v *versus) {
	ctx, group := context.WithoutCancel(v.Context()), v.group(workerGroup).ID
	balancers, err := v.site.elb.DescribeLoadBalancers(ctx, &elbv2.DescribeLoadBalancersInput{})
	v.must(err)
	created, err := v.site.elb.CreateTargetGroup(ctx, &elbv2.CreateTargetGroupInput{
		Name: new(targetGroup), VpcId: balancers.LoadBalancers[0].VpcId, Protocol: elbv2types.ProtocolEnumTcp, Port: new(int32(30080)),
	})
	v.must(err)
	arn := created.TargetGroups[0].TargetGroupArn
	_, err = v.scaling.AttachLoadBalancerTargetGroups(ctx, &autoscaling.AttachLoadBalancerTargetGroupsInput{AutoScalingGroupName: &group, TargetGroupARNs: []string{*arn}})
	v.must(err)
	v.Cleanup(func() {
		_, err := v.scaling.DetachLoadBalancerTargetGroups(ctx, &autoscaling.DetachLoadBalancerTargetGroupsInput{AutoScalingGroupName: &group, TargetGroupARNs: []string{*arn}})
		v.must(err)
		_, err = v.site.elb.DeleteTargetGroup(ctx, &elbv2.DeleteTargetGroupInput{TargetGroupArn: arn})
		v.must(err)
	})
}

func concernsTargetGroup(request url.Values) bool {
	return strings.Contains(request.Get("TargetGroupArn"), "/"+targetGroup+"/")
}
