//go:build linux

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/test/e2e/vpc"
)

// connect makes the test's own client, with the credentials that kOps exported. It does not depend on the load balancer.
func (c *cluster) connect() {
	var err error
	c.api, err = clientcmd.BuildConfigFromFlags("", scratch("home", ".kube", "config"))
	c.must(err)
	c.api.Timeout, c.api.QPS = 10*time.Second, 100
	c.api.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
		servers := c.running(controlPlane)
		if len(servers) == 0 {
			return nil, errors.New("no control-plane instance is running")
		}
		dialer := net.Dialer{Timeout: time.Second, LocalAddr: &net.TCPAddr{IP: vpc.Services.AsSlice()}} // which every firewall admits
		return dialer.DialContext(ctx, network, net.JoinHostPort(servers[rand.N(len(servers))].Addr.String(), "443"))
	}
	c.kube, err = typed.New(c.api)
	c.must(err)
}

// watchNodes records when Nodes are Ready.
func (c *cluster) watchNodes(ctx context.Context) error {
	for tick := time.Tick(time.Second); ; {
		select {
		case <-tick:
		case <-ctx.Done():
			return nil
		}
		nodes, err := c.kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
		if err != nil {
			continue // the node probes measure the API
		}
		for _, node := range nodes.Items {
			i := c.network.Instance(node.Name)
			if c.timeline.recordReadiness(i, isReady(node)) {
				c.logf("node %s: Ready is %t, %.0f s after its launch", node.Name, isReady(node), time.Since(i.Launched).Seconds())
			}
		}
	}
}

func isReady(node corev1.Node) bool {
	return slices.ContainsFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	})
}

// nodesReady returns an error unless the cluster has all its instances, and each is a Ready Node.
func (c *cluster) nodesReady() error {
	instances := c.running("")
	if want := c.controlPlaneNodes + len(c.workerImages); len(instances) < want {
		return fmt.Errorf("%d of %d instances are running", len(instances), want)
	}
	for _, i := range instances {
		if !c.timeline.ready(i) {
			return fmt.Errorf("%s of %s is not a Ready Node", i.ID, i.Group)
		}
	}
	return nil
}

// awaitHealthy waits until every node reaches the API and the workload, and a kops validates the cluster. Pods whose
// names have an ignored prefix may fail.
func (c *cluster) awaitHealthy(kops string, ignored ...string) {
	c.Helper()
	since := time.Now()
	c.await("a healthy cluster", bootTimeout, func() error {
		for _, i := range c.running("") {
			if err := c.timeline.works(i, since); err != nil {
				return err
			}
		}
		if err := c.nodesReady(); err != nil {
			return err
		}
		err := c.validate(kops, ignored)
		if err != nil {
			time.Sleep(5 * time.Second) // kops takes CPU time from the nodes
		}
		return err
	})
}

func (c *cluster) validate(kops string, ignored []string) error {
	out, err := c.command(kops, "validate", "cluster", "--output=json").Output()
	var result struct {
		Failures []struct{ Name, Message string }
	}
	if err == nil || json.Unmarshal(out, &result) != nil || len(result.Failures) == 0 {
		return err
	}
	for _, f := range result.Failures {
		if !slices.ContainsFunc(ignored, func(prefix string) bool { return strings.HasPrefix(f.Name, prefix) }) {
			return errors.New("kops validate cluster: " + f.Message)
		}
	}
	return nil
}
