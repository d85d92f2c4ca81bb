//go:build linux

package e2e

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/muster-dev/muster/test/e2e/vpc"
)

// How long a node may take to work again. In a light cluster, an undisturbed worker joins in under a minute.
const (
	workerRecovery       = 3 * time.Minute
	controlPlaneRecovery = 6 * time.Minute
	// With gossip, a Cilium agent dials a terminated control-plane node until its liveness probe has failed ten times, 30 s apart.
	ciliumRestart = 5 * time.Minute
)

const autoScalingGroupTag = "aws:autoscaling:groupName"

// An outcome is whether the cluster recovered from a fault.
type outcome struct {
	fault string
	took  time.Duration
	err   error
}

// injectFaults lets happen what may happen to any cluster at any time, and waits for it to recover from each. Faults of
// different workers happen side by side.
func (c *cluster) injectFaults() (outcomes []outcome) {
	var mu sync.Mutex
	try := func(fault string, inject func() error) {
		began := time.Now()
		err := inject()
		mu.Lock()
		defer mu.Unlock()
		outcomes = append(outcomes, outcome{fault, time.Since(began), err})
	}
	var faults sync.WaitGroup
	groups := map[string]*vpc.Instance{}
	for _, i := range c.running(worker) {
		if groups[i.Group] == nil { // the oldest, which is the last to be replaced
			groups[i.Group] = i
		}
	}
	for name, i := range groups {
		faults.Go(func() {
			try("fast reboot in "+name, func() error { return c.reboot(i, false) })
			try("slow reboot in "+name, func() error { return c.reboot(i, true) })
		})
	}
	try("new worker", func() error { return c.addWorker(workerRecovery) })
	faults.Wait()
	var lost []*vpc.Instance
	if slices.ContainsFunc(outcomes, func(o outcome) bool { return o.err != nil }) {
		lost = slices.DeleteFunc(c.running(worker), c.timeline.ready)
	}
	try("control-plane instance terminated", func() error { return c.replaceControlPlaneNode(lost...) })
	slices.SortFunc(outcomes, func(a, b outcome) int { return strings.Compare(a.fault, b.fault) })
	return outcomes
}

// reboot reboots a worker. After a fast reboot its Node is still Ready, so kops-controller refuses its nodeup; a slow
// one lasts until the Node is NotReady.
func (c *cluster) reboot(i *vpc.Instance, slow bool) error {
	c.logf("rebooting %s of %s", i.ID, i.Group)
	if err := i.Stop(); err != nil {
		return err
	}
	var err error
	if slow {
		err = c.awaitNotReady(i)
	}
	if err := errors.Join(err, i.Start()); err != nil {
		return err
	}
	return c.awaitWorking(workerRecovery, i)
}

func (c *cluster) awaitNotReady(i *vpc.Instance) error {
	return c.poll(workerRecovery, func() error {
		if c.timeline.ready(i) {
			return errors.New("the Node stays Ready without its kubelet")
		}
		return nil
	})
}

// terminate has EC2 terminate an instance, and returns the successor that Auto Scaling launches.
func (c *cluster) terminate(i *vpc.Instance) (*vpc.Instance, error) {
	return c.launchedBy(func() error {
		_, err := ec2.NewFromConfig(c.operator).TerminateInstances(c.Context(), &ec2.TerminateInstancesInput{InstanceIds: []string{i.ID}})
		return err
	})
}

// addWorker scales a group out, as Cluster Autoscaler would, and in again once the new worker works and is in service.
func (c *cluster) addWorker(timeout time.Duration) error {
	inGroups := slices.DeleteFunc(c.running(worker), func(i *vpc.Instance) bool { return c.ec2(i).Tags[autoScalingGroupTag] == "" }) // not Karpenter's
	api, name := autoscaling.NewFromConfig(c.operator), c.ec2(inGroups[0]).Tags[autoScalingGroupTag]
	groups, err := api.DescribeAutoScalingGroups(c.Context(), &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{name}})
	if err != nil {
		return err
	}
	added, err := c.launchedBy(func() error {
		_, err := api.SetDesiredCapacity(c.Context(), &autoscaling.SetDesiredCapacityInput{
			AutoScalingGroupName: &name, DesiredCapacity: new(*groups.AutoScalingGroups[0].DesiredCapacity + 1),
		})
		return err
	})
	if err != nil {
		return err
	}
	joined := c.awaitWorking(timeout, added)
	if joined == nil {
		joined = c.poll(time.Minute, func() error { return c.checkInService(added) })
	}
	_, err = api.TerminateInstanceInAutoScalingGroup(c.Context(), &autoscaling.TerminateInstanceInAutoScalingGroupInput{
		InstanceId: &added.ID, ShouldDecrementDesiredCapacity: new(true),
	})
	if err == nil {
		err = c.poll(time.Minute, func() error { return c.removeNode(added.ID) })
	}
	return errors.Join(joined, err)
}

// checkInService returns an error unless an instance is InService. One that does not complete its launch hook is abandoned later.
func (c *cluster) checkInService(i *vpc.Instance) error {
	described, err := autoscaling.NewFromConfig(c.operator).DescribeAutoScalingInstances(c.Context(), &autoscaling.DescribeAutoScalingInstancesInput{
		InstanceIds: []string{i.ID},
	})
	if err != nil {
		return err
	}
	if len(described.AutoScalingInstances) == 0 {
		return fmt.Errorf("%s is in no group", i.ID)
	}
	if state := *described.AutoScalingInstances[0].LifecycleState; state != "InService" {
		return fmt.Errorf("%s is %s%s", i.ID, state, c.lastDenial(i))
	}
	return nil
}

// replaceControlPlaneNode terminates the oldest control-plane instance, and waits until the nodes work with its successor.
// It leaves out those that an earlier fault has cost.
func (c *cluster) replaceControlPlaneNode(lost ...*vpc.Instance) error {
	successor, err := c.terminate(c.running(controlPlane)[0])
	if err != nil {
		return err
	}
	if c.classicOn136 {
		c.reseedWorkers(successor)
	}
	within := controlPlaneRecovery
	if !c.fakeCNI {
		within += ciliumRestart // until then, no worker has a route to the successor
	}
	if err := c.awaitWorking(within, successor); err != nil {
		return err
	}
	others := slices.DeleteFunc(c.running(""), func(i *vpc.Instance) bool { return slices.Contains(lost, i) })
	return c.awaitWorking(controlPlaneRecovery, others...)
}

// launchedBy returns the instance that a change makes Auto Scaling launch.
func (c *cluster) launchedBy(change func() error) (launched *vpc.Instance, err error) {
	before := len(c.network.Instances())
	if err := change(); err != nil {
		return nil, err
	}
	err = c.poll(time.Minute, func() error {
		all := c.network.Instances()
		if len(all) == before {
			return errors.New("no instance was launched")
		}
		launched = all[before]
		return nil
	})
	return launched, err
}

// awaitWorking waits until instances are Ready Nodes that reach the API and the workload. Its error names what IAM denied them.
func (c *cluster) awaitWorking(within time.Duration, instances ...*vpc.Instance) error {
	since := time.Now()
	return c.poll(within, func() error {
		for _, i := range instances {
			err := c.timeline.works(i, since)
			if err == nil && !c.timeline.ready(i) {
				err = fmt.Errorf("%s is not a Ready Node", i.ID)
			}
			if err != nil {
				return fmt.Errorf("%w%s", err, c.lastDenial(i))
			}
		}
		return nil
	})
}

// awaitSteady waits until no request to the workload fails. A node can reach one of its pods long before the others.
func (c *cluster) awaitSteady() {
	c.await("a minute without a failed request", ciliumRestart, func() (err error) {
		from := time.Now()
		time.Sleep(time.Minute) // twice the timeout of a probe's connection
		for _, i := range c.running("") {
			c.timeline.with(i, func(h *nodeHistory) {
				if failed := summarize(h.samples[webTarget], from, time.Now()).failed; len(failed) > 0 {
					err = fmt.Errorf("%s of %s: %s", i.ID, i.Group, failed[0].failure)
				}
			})
		}
		return err
	})
}

func (c *cluster) lastDenial(i *vpc.Instance) string {
	if c.aws == nil {
		return ""
	}
	for _, d := range slices.Backward(c.aws.Denials()) {
		if d.Instance.ID == i.ID {
			return fmt.Sprintf(" (IAM last denied it %s on %s)", d.Action, d.Resource)
		}
	}
	return ""
}
