//go:build linux

package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/test/e2e/vpc"
)

const (
	joinRounds   = 7
	maxJoinRatio = 1.2
	// joinPause keeps the deletion of one worker's disk, and the cluster's reaction to a dropped address, out of the next time.
	joinPause = 5 * time.Second
)

var (
	vpcNetwork = netip.MustParsePrefix("172.20.0.0/16")
	// addressList is the workers' list. Both addresses lead to the control-plane node.
	addressList = []netip.Addr{netip.MustParseAddr("172.20.255.253"), netip.MustParseAddr("172.20.255.254")}

	withAddressList = clusterSpec{
		controlPlaneNodes: 1, workerImages: []image{debian12}, dnsNone: true,
		// It has no load balancer. The operator's kubeconfig uses the second address of the list.
		editManifest: setFields(object{"api": object{"dns": object{}}, "masterPublicName": addressList[1].String()}), beforeLaunch: installAddressList,
	}
)

// installAddressList gives workers the list, and assigns its addresses to the control-plane node once that is launched.
func installAddressList(c *cluster) {
	c.installAgent("--cloud-init", "--server", addressList[0].String(), "--server", addressList[1].String())
	c.background(func(ctx context.Context) error {
		err := c.poll(2*time.Minute, func() error {
			nodes := c.running(controlPlane)
			if len(nodes) == 0 {
				return errors.New("no control-plane instance is running")
			}
			return errors.Join(nodes[0].AssignAddress(ctx, addressList[0]), nodes[0].AssignAddress(ctx, addressList[1]))
		})
		if err != nil {
			return err
		}
		<-ctx.Done()
		return nil
	})
}

// joinWithSilentAddress times new workers, in turn with both addresses working and with the first one dropping packets.
func joinWithSilentAddress(c *cluster) {
	var usual, silent []time.Duration
	for range joinRounds {
		usual = append(usual, c.timeJoin(addressList))
		restore, err := c.network.Drop(c.Context(), vpcNetwork, addressList[0])
		c.must(err)
		silent = append(silent, c.timeJoin(addressList[1:]))
		c.must(restore())
	}
	c.logf("from launch to Ready: %v with both addresses, %v with the first one silent", usual, silent)
	slices.Sort(usual)
	slices.Sort(silent)
	ratio := silent[joinRounds/2].Seconds() / usual[joinRounds/2].Seconds()
	c.figure("usual", "%v", usual[joinRounds/2])
	c.figure("first-silent", "%v", silent[joinRounds/2])
	c.figure("ratio", "%.2f", ratio)
	if ratio > maxJoinRatio {
		c.Errorf("with a silent first address the median worker takes %.2f times as long to join; the limit is %v", ratio, maxJoinRatio)
	}
	c.rebootWithSilentAddress(c.running(worker)[0])
}

// rebootWithSilentAddress checks that a worker comes back if the first address of its hosts file went silent while it was
// off. The boothook leaves an existing block alone, so this depends on muster-agent.
func (c *cluster) rebootWithSilentAddress(i *vpc.Instance) {
	first := c.apiAddresses(i, "/etc/hosts")[0]
	c.must(i.Stop())
	restore, err := c.network.Drop(c.Context(), netip.PrefixFrom(i.Addr, i.Addr.BitLen()), first)
	c.must(err)
	start := time.Now()
	c.must(i.Start())
	c.must(c.awaitWorking(workerRecovery, i))
	c.figure("reboot", "%v", time.Since(start).Round(time.Second))
	c.must(restore())
}

// timeJoin adds a worker, returns the time from its launch until its Node is Ready, and removes it again.
func (c *cluster) timeJoin(working []netip.Addr) time.Duration {
	time.Sleep(joinPause)
	api := autoscaling.NewFromConfig(c.operator)
	added, err := c.launchedBy(func() error {
		_, err := api.SetDesiredCapacity(c.Context(), &autoscaling.SetDesiredCapacityInput{
			AutoScalingGroupName: new(c.ec2(c.running(worker)[0]).Tags[autoScalingGroupTag]), DesiredCapacity: new(int32(len(c.workerImages) + 1)),
		})
		return err
	})
	c.must(err)
	took := c.timeUntilReady(added)
	c.must(c.awaitWorking(workerRecovery, added))
	c.logf("%s with %v working: Ready after %v, reaches the API and the workload after %v", added.ID, working, took, time.Since(added.Launched).Round(time.Second))
	c.checkHostsFiles(added, working)

	_, err = api.TerminateInstanceInAutoScalingGroup(c.Context(), &autoscaling.TerminateInstanceInAutoScalingGroupInput{
		InstanceId: &added.ID, ShouldDecrementDesiredCapacity: new(true),
	})
	c.must(err)
	c.await("the worker to shut down", time.Minute, func() error {
		if _, err := added.Run(c.Context(), "true"); err == nil {
			return fmt.Errorf("%s still runs", added.ID)
		}
		return nil
	})
	_ = c.kube.CoreV1().Nodes().Delete(c.Context(), added.ID, metav1.DeleteOptions{}) // or the cloud controller does, a minute later
	return took
}

// timeUntilReady polls more often than watchNodes, since the allowed difference can be under two seconds.
func (c *cluster) timeUntilReady(i *vpc.Instance) time.Duration {
	const interval = 100 * time.Millisecond
	for ; time.Since(i.Launched) < bootTimeout; time.Sleep(interval) {
		if node, err := c.kube.CoreV1().Nodes().Get(c.Context(), i.ID, metav1.GetOptions{}); err == nil && isReady(*node) {
			return time.Since(i.Launched).Round(interval)
		}
	}
	c.Fatalf("%s is not Ready %v after its launch", i.ID, bootTimeout)
	return 0
}

// checkHostsFiles checks that the node's hosts file and kube-proxy's copy, which never changes, both have the whole list
// and start with a working address.
func (c *cluster) checkHostsFiles(i *vpc.Instance, working []netip.Addr) {
	for _, file := range []string{"/etc/hosts", "$(dirname /var/lib/kubelet/pods/*/containers/kube-proxy)/../etc-hosts"} {
		got := c.apiAddresses(i, file)
		if !slices.Equal(slices.SortedFunc(slices.Values(got), netip.Addr.Compare), addressList) || !slices.Contains(working, got[0]) {
			c.Errorf("%s on %s has %v, want all of %v and one of %v first", file, i.ID, got, addressList, working)
		}
	}
}

// apiAddresses returns the addresses of the API in a hosts file of an instance, in the order of the file.
func (c *cluster) apiAddresses(i *vpc.Instance, file string) (addrs []netip.Addr) {
	for line := range strings.Lines(c.shell(i, "grep -F api.internal. "+file)) {
		addrs = append(addrs, netip.MustParseAddr(strings.Fields(line)[0]))
	}
	return addrs
}
