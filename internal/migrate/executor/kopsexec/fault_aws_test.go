//go:build full

package kopsexec_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	asgtypes "github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// untouched checks that a group is what it was before a canary.
func (s *scene) untouched(before cloud.Group) {
	s.t.Helper()
	now := s.group(before.Name)
	if !slices.Equal(running(now), running(before)) || now.Min != before.Min || now.Desired != before.Desired {
		s.t.Errorf("%s was %v of %d..%d, and is %v of %d..%d", before.Name, running(before), before.Min, before.Desired, running(now), now.Min, now.Desired)
	}
	for _, i := range now.Instances {
		if i.State == "running" && i.Detached {
			s.t.Errorf("%s was left outside its group", i.ID)
		}
		if n := s.kube.Node(i.ID); n != nil && n.Spec.Unschedulable {
			s.t.Errorf("%s was left cordoned", i.ID)
		}
	}
}

func TestAWSACanaryThatNeverJoinsIsRemoved(t *testing.T) {
	s, _ := fromScratch(t)
	s.update("1.36.2")
	before := s.group("nodes-a")
	s.booter.Refuse(func(_ cloud.Group, i cloud.Instance) bool { return i.Generation == cloud.GenerationNew })
	o := follow(t, s.quick(func(c *kopsexec.Config) { c.JoinWithin = 2 * time.Second }), canary, nil)
	if !strings.Contains(o.failure, "has not registered") {
		t.Errorf("stopped by %q", o.failure)
	}
	for _, part := range []string{"audit of a new node of nodes-a: joins", "finds the API by addresses, configuration servers [https://10.9.0.250:3988/]", "console of i-"} {
		if !strings.Contains(o.evidence, part) {
			t.Errorf("the evidence lacks %q:\n%s", part, o.evidence)
		}
	}
	s.untouched(before)
	if e := s.kube.Evicted(); len(e) > 0 {
		t.Errorf("evicted %v", e)
	}
}

func TestAWSNoCanaryIsLaunchedFromATemplateThatGossips(t *testing.T) {
	s, w := fromScratch(t)
	again := workers
	again.Hash = "another" // a new generation that still gossips
	w.Update(again)
	before := s.group("nodes-a")
	o := follow(t, s.quick(func(c *kopsexec.Config) { c.JoinWithin = 2 * time.Second }), canary, nil)
	if !strings.Contains(o.failure, "does not have the API's addresses (boot path: gossip)") {
		t.Errorf("stopped by %q", o.failure)
	}
	s.untouched(before)
}

func TestAWSAnEmptyListOfAddressesStopsBeforeAnyNode(t *testing.T) {
	s, w := fromScratch(t)
	out, err := w.EC2.DescribeNetworkInterfaces(t.Context(), &ec2.DescribeNetworkInterfacesInput{})
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range out.NetworkInterfaces {
		if strings.HasPrefix(awssdk.ToString(n.Description), "ELB net/") {
			if _, err := w.EC2.DeleteNetworkInterface(t.Context(), &ec2.DeleteNetworkInterfaceInput{NetworkInterfaceId: n.NetworkInterfaceId}); err != nil {
				t.Fatal(err)
			}
		}
	}
	actions, err := s.quick(nil).Actions(t.Context(), plan.Planned{ID: "update-workers"})
	if err != nil {
		t.Fatal(err)
	}
	if err := actions[0].Do(t.Context(), func(string) {}); err != nil {
		t.Fatal(err)
	}
	if v, why := actions[0].Gates[0].Check(t.Context()); v != journal.Fail || !strings.Contains(why, "the launch template of nodes-a has no addresses (boot path: name)") {
		t.Errorf("the gate says %s: %s", v, why)
	}
}

func TestAWSADisruptionBudgetThatBlocksForEverStopsTheRoll(t *testing.T) {
	s, _ := fromScratch(t)
	s.update("1.36.2")
	s.kube.PutBudget(webBudget(), 0)
	old := running(s.group("nodes-a"))
	o := follow(t, s.quick(func(c *kopsexec.Config) { c.DrainWithin = 2 * time.Second }), rollWorkers, nil)
	if !strings.Contains(o.failure, "PodDisruptionBudget shop/web") || !strings.Contains(o.failure, "shop/web-"+old[0]) {
		t.Errorf("stopped by %q", o.failure)
	}
	if !strings.Contains(o.evidence, "replacements have registered: "+old[0]) {
		t.Errorf("evidence: %q", o.evidence)
	}
	for _, id := range old {
		if n := s.kube.Node(id); n == nil || n.Spec.Unschedulable {
			t.Errorf("old node %s: %+v", id, n)
		}
	}
	s.kube.DropBudgets()
	if o := follow(t, s.quick(nil), rollWorkers, nil); o.failure != "" || o.acted[0] != "replace/"+old[0] {
		t.Errorf("once the budget is gone: %+v", o)
	}
	if n := generations(s.see().Cloud); n[cloud.GenerationOld] != 3 || len(running(s.group("nodes-a"))) != 2 {
		t.Errorf("generations %v, of which three are the control plane's", n)
	}
}

func webBudget() policyv1.PodDisruptionBudget {
	return policyv1.PodDisruptionBudget{
		ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web"},
		Spec:       policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": "web"}}},
	}
}

func TestAWSAnInstanceThatVanishesWhileItIsDrainedIsReplacedAllTheSame(t *testing.T) {
	s, w := fromScratch(t)
	s.update("1.36.2")
	s.kube.PutBudget(webBudget(), 0)
	old := running(s.group("nodes-a"))
	gone := make(chan error, 1)
	go func() {
		for n := s.kube.Node(old[0]); n == nil || !n.Spec.Unschedulable; n = s.kube.Node(old[0]) {
			if t.Context().Err() != nil {
				gone <- t.Context().Err()
				return
			}
			time.Sleep(5 * time.Millisecond)
		}
		_, err := w.EC2.TerminateInstances(t.Context(), &ec2.TerminateInstancesInput{InstanceIds: old[:1]})
		s.kube.DropBudgets()
		gone <- err
	}()
	o := follow(t, s.quick(nil), rollWorkers, nil)
	if err := <-gone; err != nil {
		t.Fatal(err)
	}
	if o.failure != "" || len(running(s.group("nodes-a"))) != 2 {
		t.Errorf("stopped by %q, with %v", o.failure, running(s.group("nodes-a")))
	}
}

func TestAWSOutdatedNodeLaunchedDuringRollIsReplaced(t *testing.T) {
	s, w := fromScratch(t)
	s.update("1.36.2")
	g := s.group("nodes-a")
	old := running(g)
	added := false
	o := follow(t, s.quick(nil), rollWorkers, func(string) {
		if added {
			return
		}
		added = true
		// The autoscaler asked before the update, and is served now.
		for _, version := range []string{"2", "$Latest"} {
			from := &asgtypes.LaunchTemplateSpecification{LaunchTemplateId: &g.Template.ID, Version: &version}
			if _, err := w.ASG.UpdateAutoScalingGroup(t.Context(), &autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: &g.ID, LaunchTemplate: from}); err != nil {
				t.Fatal(err)
			}
			if version == "2" {
				resize(t, w, g.ID, 3)
			}
		}
	})
	if o.failure != "" || len(o.acted) != 3 {
		t.Fatalf("%d replaced of %d and one more, stopped by %q", len(o.acted), len(old), o.failure)
	}
	now := s.group("nodes-a")
	if len(running(now)) != 3 {
		t.Errorf("instances %v, want 3", running(now))
	}
	for _, i := range now.Instances {
		if i.State == "running" && i.Generation != cloud.GenerationNew {
			t.Errorf("%s is of generation %s", i.ID, i.Generation)
		}
	}
}

// hangingDeregister simulates a load balancer that never finishes deregistering.
type hangingDeregister struct{ cloudOperator }

func (hangingDeregister) Deregister(context.Context, string) error {
	return errors.New("elasticloadbalancing:DeregisterTargets: throttled")
}

func TestAWSAControlPlaneNodeStaysIfTheBalancerDoesNotLetGo(t *testing.T) {
	s, _ := fromScratch(t)
	s.update("1.36.2")
	before := s.group("control-plane-a")
	o := follow(t, s.quick(func(c *kopsexec.Config) { c.Machines = hangingDeregister{s.operator} }), plan.Planned{ID: "roll-control-plane"}, nil)
	if !strings.Contains(o.failure, "DeregisterTargets: throttled") {
		t.Errorf("stopped by %q", o.failure)
	}
	s.untouched(before)
	if l, _ := s.see().Cloud.LoadBalancers[0].Listener(443); l.Healthy() != 3 {
		t.Errorf("%d control-plane nodes are behind the load balancer", l.Healthy())
	}
}

func TestAWSAKopsThatFailsHalfWayIsRunAgain(t *testing.T) {
	s, _ := fromScratch(t)
	step := plan.Planned{ID: "update-workers", Title: "update"}
	// Without it the control plane could not launch a node after the update, which the step checks.
	if o := follow(t, s.quick(nil), plan.Planned{ID: plan.StepAddPolicy, Title: "add the policy"}, nil); o.failure != "" {
		t.Fatalf("adding the policy was stopped by %q", o.failure)
	}
	t.Setenv("MUSTER_KOPS_FAIL", "half")
	o := follow(t, s.quick(nil), step, nil)
	if !strings.Contains(o.failure, "error running tasks") {
		t.Errorf("stopped by %q", o.failure)
	}
	if progress := o.failure + strings.Join(o.logged, "\n"); strings.Contains(progress, "kept-from-everybody") || !strings.Contains(progress, "S3_SECRET_ACCESS_KEY=(secret)") {
		t.Errorf("kops's output was kept as:\n%s", progress)
	}
	t.Setenv("MUSTER_KOPS_FAIL", "")
	if o := follow(t, s.quick(nil), step, nil); o.failure != "" {
		t.Errorf("run again it was stopped by %q", o.failure)
	}
}
