//go:build linux

package e2e

import (
	"cmp"
	"encoding/json"
	"errors"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/test/e2e/vpc"
)

// compareWithKops migrates until the canary is next. From there it runs kops rolling-update and Muster into each fault:
// Muster has to stop too, with no node terminated and no more drained, and name the cause.
func compareWithKops(c *cluster) {
	const drainTimeout = "--drain-timeout=10s"
	c.runUntil(slices.Index(c.plan("none"), "canary"))
	old := c.running(worker)
	for _, i := range old {
		c.patchNode(i, object{"metadata": object{"labels": object{"e2e/old": "true"}}})
	}
	for n, f := range rollFaults {
		if n > 0 { // before that, an add-on may wait for Muster to finish its rollout
			c.awaitHealthy(kops136)
		}
		repair, timeout := f.inject(c), cmp.Or(f.timeout, 15*time.Second).String()

		// --fail-on-drain-error keeps its default, which is true (v1.36.2:cmd/kops/rolling-update_cluster.go).
		byKops, output := c.runIntoFault(old, c.command(kops136, "rolling-update", "cluster", "--yes", "--instance-group-roles=node",
			"--validate-count=1", "--node-interval=25s", "--validation-timeout="+timeout, drainTimeout))
		c.wantMatches("kops", output, f.kops)

		byMuster, output := c.runIntoFault(old, c.reconcile("cluster", "--interval=2s", "--join-timeout="+timeout, drainTimeout))
		_, message, _ := strings.Cut(output, "muster: stopped in step")
		c.wantMatches("muster", message, f.muster)

		c.figure(f.name+".drained-by-kops", "%d", byKops)
		c.figure(f.name+".drained-by-muster", "%d", byMuster)
		if byMuster > byKops {
			c.Errorf("%s: Muster drained %d workers, and kOps %d", f.name, byMuster, byKops)
		}
		repair()
	}
}

// runIntoFault runs a command that has to fail before it terminates an old worker, and restores the workers afterwards. A
// worker that lost a pod of the workload counts as drained.
func (c *cluster) runIntoFault(old []*vpc.Instance, cmd *exec.Cmd) (drained int, output string) {
	before := c.workloadPods()
	var lines []string
	if code := c.exitCode(cmd, func(line string) { lines = append(lines, line) }); code != 1 {
		c.Fatalf("%s: exit code %d, want 1", cmd.Path, code)
	}
	after := c.workloadPods()
	for _, i := range old {
		if !i.Running() {
			c.Fatalf("%s terminated %s", cmd.Path, i.ID)
		}
		if slices.ContainsFunc(before[i.ID], func(pod string) bool { return !slices.Contains(after[i.ID], pod) }) {
			drained++
		}
	}
	c.restoreWorkers(old)
	return drained, strings.Join(lines, "\n")
}

// workloadPods returns the names of the workload's pods by node.
func (c *cluster) workloadPods() map[string][]string {
	pods, err := c.kube.CoreV1().Pods(metav1.NamespaceDefault).List(c.Context(), metav1.ListOptions{})
	c.must(err)
	byNode := map[string][]string{}
	for _, p := range pods.Items {
		if p.DeletionTimestamp == nil {
			byNode[p.Spec.NodeName] = append(byNode[p.Spec.NodeName], p.Name)
		}
	}
	return byNode
}

// restoreWorkers undoes a surge: it attaches and uncordons the old workers, and removes the new ones.
func (c *cluster) restoreWorkers(old []*vpc.Instance) {
	api := autoscaling.NewFromConfig(c.operator)
	groups, err := api.DescribeAutoScalingGroups(c.Context(), &autoscaling.DescribeAutoScalingGroupsInput{
		AutoScalingGroupNames: []string{c.workerGroup()},
	})
	c.must(err)
	group, attached := groups.AutoScalingGroups[0], map[string]bool{}
	for _, i := range group.Instances {
		if i.LifecycleState == "InService" { // terminating another one again would shrink the group twice
			attached[*i.InstanceId] = true
		}
	}
	if got := int(*group.DesiredCapacity); got < len(old) {
		c.Fatalf("the group was left with a desired capacity of %d, for %d workers", got, len(old))
	}
	for _, i := range old {
		c.patchNode(i, object{"spec": object{"unschedulable": nil, "taints": nil}, "metadata": object{"labels": object{corev1.LabelNodeExcludeBalancers: nil}}})
		if attached[i.ID] {
			delete(attached, i.ID)
			continue
		}
		_, attaching := api.AttachInstances(c.Context(), &autoscaling.AttachInstancesInput{AutoScalingGroupName: group.AutoScalingGroupName, InstanceIds: []string{i.ID}})
		_, untagging := ec2.NewFromConfig(c.operator).DeleteTags(c.Context(), &ec2.DeleteTagsInput{
			Resources: []string{i.ID}, Tags: []ec2types.Tag{{Key: new("kops.k8s.io/detached-from-asg")}},
		})
		c.must(errors.Join(attaching, untagging))
	}
	for id := range attached {
		_, err := api.TerminateInstanceInAutoScalingGroup(c.Context(), &autoscaling.TerminateInstanceInAutoScalingGroupInput{InstanceId: &id, ShouldDecrementDesiredCapacity: new(true)})
		c.must(err)
		c.await(id+" to be gone", time.Minute, func() error { return c.removeNode(id) })
	}
}

// removeNode deletes the Node and the pods of a terminated instance, which would otherwise take two minutes to go.
func (c *cluster) removeNode(id string) error {
	if c.network.Instance(id).Running() {
		return errors.New("it is still running")
	}
	_ = c.kube.CoreV1().Nodes().Delete(c.Context(), id, metav1.DeleteOptions{}) // or the cloud controller has
	pods, err := c.kube.CoreV1().Pods("").List(c.Context(), metav1.ListOptions{FieldSelector: "spec.nodeName=" + id})
	if err != nil || len(pods.Items) == 0 {
		return err
	}
	for _, p := range pods.Items {
		_ = c.kube.CoreV1().Pods(p.Namespace).Delete(c.Context(), p.Name, *metav1.NewDeleteOptions(0)) // the next call checks
	}
	return errors.New("it still had pods")
}

func (c *cluster) patchNode(i *vpc.Instance, patch object) {
	data, err := json.Marshal(patch)
	c.must(err)
	_, err = c.kube.CoreV1().Nodes().Patch(c.Context(), i.ID, types.MergePatchType, data, metav1.PatchOptions{})
	c.must(err)
}
