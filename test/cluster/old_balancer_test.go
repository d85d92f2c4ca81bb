//go:build kops && full

package cluster

import (
	"context"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancing"

	"github.com/muster-dev/muster/internal/testing/offline"
)

// classicAddress is in [offline.PublicNetwork].
const classicAddress = "198.18.0.1"

// classicBalancer is the way to the API for kOps, kubectl and Muster. It passes connections on to the API server while the emulator has an
// instance in service.
type classicBalancer struct {
	cluster *oldCluster
	api     *elb.Client
	name    *string
}

// serveClassicBalancer serves the DNS name of the API's load balancer until the test ends. An emulated instance boots at once, so one that
// is out of service has failed the health check. That harms the cluster.
func (c *oldCluster) serveClassicBalancer() {
	api := elb.NewFromConfig(c.awsConfig())
	described, err := api.DescribeLoadBalancers(c.Context(), nil)
	if err != nil || len(described.LoadBalancerDescriptions) != 1 {
		c.Fatalf("Classic Load Balancers: %+v, %v; want one", described, err)
	}
	record := described.LoadBalancerDescriptions[0]
	b := classicBalancer{cluster: c, api: api, name: record.LoadBalancerName}

	offline.Resolve(c, classicAddress, *record.DNSName)
	listener, err := net.Listen("tcp", classicAddress+":443")
	if err != nil {
		c.Fatal(err)
	}

	ctx := c.Context()
	var work sync.WaitGroup
	c.Cleanup(func() { listener.Close(); work.Wait() })

	work.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			work.Go(func() { b.forward(ctx, client) })
		}
	})
	work.Go(func() {
		for {
			select {
			case <-time.After(2 * time.Second): // kOps waits for 15 seconds before it replaces the next instance
				b.hasHealthyInstance(ctx)
			case <-ctx.Done():
				return
			}
		}
	})
}

// hasHealthyInstance reports whether an instance is in service.
func (b classicBalancer) hasHealthyInstance(ctx context.Context) bool {
	health, err := b.api.DescribeInstanceHealth(ctx, &elb.DescribeInstanceHealthInput{LoadBalancerName: b.name})
	if err != nil {
		b.cluster.harm(fmt.Errorf("read the health of the API's load balancer: %w", err))
		return false
	}

	for _, instance := range health.InstanceStates {
		if *instance.State != "InService" {
			b.cluster.harm(fmt.Errorf("%s fails the health check of the API's Classic Load Balancer", *instance.InstanceId))
			return false
		}
	}

	return len(health.InstanceStates) > 0
}

// forward passes a connection on. It outlasts the deregistration of its instance, as with connection draining.
func (b classicBalancer) forward(ctx context.Context, client net.Conn) {
	defer client.Close()
	if !b.hasHealthyInstance(ctx) {
		return
	}

	server, err := net.DialTimeout("tcp", b.cluster.kube.Addr, time.Minute)
	if err != nil {
		return // the client reports it
	}
	defer context.AfterFunc(ctx, func() { server.Close() })()

	var sending sync.WaitGroup
	sending.Go(func() { io.Copy(server, client); server.Close() })
	io.Copy(client, server)
	client.Close()
	sending.Wait()
}
