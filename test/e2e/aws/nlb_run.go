//go:build linux

package aws

import (
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	elb "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
	"github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2/types"

	"github.com/muster-dev/muster/test/e2e/vpc"
)

const healthCheckTimeout = 10 * time.Second // the default for TCP and HTTPS

// runBalancers follows the emulator's load balancers, checks their targets, and keeps the router's rules current.
func (c *Cloud) runBalancers(ctx context.Context) error {
	var checks sync.WaitGroup
	defer checks.Wait()
	applied := ""
	for tick, resync := time.Tick(250*time.Millisecond), time.Tick(2*resyncInterval); ; {
		var err error
		select {
		case <-c.balancersChanged:
			err = c.syncBalancers(ctx)
		case <-resync:
			err = c.syncBalancers(ctx)
		case <-tick:
		case <-ctx.Done():
			return ctx.Err()
		}
		if err != nil { // such as a target group that was deleted between two calls
			c.Network.Log.Printf("read the load balancers: %v", err)
		}

		c.mu.Lock()
		now := time.Now()
		for _, g := range c.balancers.groups {
			g.expire(now)
			for id, t := range g.targets {
				if t.registered() && !now.Before(t.nextCheck) {
					t.nextCheck = now.Add(g.checkInterval)
					settings := g.targetGroupSettings
					checks.Go(func() { c.recordHealth(g, id, t, settings.check(ctx, t.addr)) })
				}
			}
		}
		if c.balancers.leadsToDeadAddress() {
			c.lastDeadAddress = now
		}
		rules := c.balancers.ruleset()
		c.mu.Unlock()

		if rules != applied {
			if err := c.Network.Nft(ctx, rules); err != nil {
				return fmt.Errorf("apply the load balancers' rules: %w", err)
			}
			applied = rules
		}
	}
}

// LastDeadAddress returns when the API's name last led to an address without a healthy target, although another address had one.
func (c *Cloud) LastDeadAddress() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lastDeadAddress
}

func (c *Cloud) recordHealth(g *targetGroup, id string, t *target, passed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := t.state
	if g.record(t, passed); t.state != before {
		c.Network.Log.Printf("target %s:%d is %s", id, g.port, t.state)
	}
}

// check passes on any TCP connection, or over HTTPS on one of the success codes ("Health check settings"). It does not
// verify certificates, and a target that supports only TLS 1.3 fails ("Health checks for your target groups").
func (s targetGroupSettings) check(ctx context.Context, addr netip.Addr) bool {
	ctx, cancel := context.WithTimeout(ctx, healthCheckTimeout)
	defer cancel()
	at := netip.AddrPortFrom(addr, uint16(s.port)).String()
	if s.checkProtocol == "TCP" {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", at)
		return err == nil && conn.Close() == nil
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.ToLower(s.checkProtocol)+"://"+at+s.checkPath, nil)
	if err != nil {
		return false
	}
	response, err := (&http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12}}).RoundTrip(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode >= s.checkCodes[0] && response.StatusCode <= s.checkCodes[1]
}

// syncBalancers reads load balancers, target groups and registered targets from the emulator.
func (c *Cloud) syncBalancers(ctx context.Context) error {
	records, err := c.elb.DescribeLoadBalancers(ctx, &elb.DescribeLoadBalancersInput{})
	if err != nil {
		return err
	}
	var all []balancer
	for _, record := range records.LoadBalancers {
		b, err := c.readBalancer(ctx, record)
		if err != nil {
			return err
		}
		all = append(all, b)
	}
	groups, err := c.elb.DescribeTargetGroups(ctx, &elb.DescribeTargetGroupsInput{})
	if err != nil {
		return err
	}
	for _, record := range groups.TargetGroups {
		if err := c.syncTargetGroup(ctx, record); err != nil {
			return err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.balancers.all = all
	return nil
}

func (c *Cloud) readBalancer(ctx context.Context, record types.LoadBalancer) (balancer, error) {
	b := balancer{dnsName: strings.ToLower(*record.DNSName), nodes: map[string]netip.Addr{}, listeners: map[int32]string{}}
	attributes, err := c.elb.DescribeLoadBalancerAttributes(ctx, &elb.DescribeLoadBalancerAttributesInput{LoadBalancerArn: record.LoadBalancerArn})
	if err != nil {
		return b, err
	}
	b.crossZone = slices.ContainsFunc(attributes.Attributes, func(a types.LoadBalancerAttribute) bool {
		return sdk.ToString(a.Key) == "load_balancing.cross_zone.enabled" && sdk.ToString(a.Value) == "true"
	})
	listeners, err := c.elb.DescribeListeners(ctx, &elb.DescribeListenersInput{LoadBalancerArn: record.LoadBalancerArn})
	if err != nil {
		return b, err
	}
	for _, l := range listeners.Listeners {
		b.listeners[*l.Port] = *l.DefaultActions[0].TargetGroupArn
	}
	interfaces, err := c.ec2.DescribeNetworkInterfaces(ctx, &ec2.DescribeNetworkInterfacesInput{
		Filters: []ec2types.Filter{{Name: new("description"), Values: []string{"ELB net/" + *record.LoadBalancerName + "/*"}}},
	})
	if err != nil {
		return b, err
	}
	for _, nic := range interfaces.NetworkInterfaces {
		if b.nodes[*nic.AvailabilityZone], err = netip.ParseAddr(*nic.PrivateIpAddress); err != nil {
			return b, err
		}
		// Without a route, the router's own clients fail before the rules can translate the address.
		if err := vpc.Claim(b.nodes[*nic.AvailabilityZone]); err != nil {
			return b, err
		}
	}
	return b, nil
}

func (c *Cloud) syncTargetGroup(ctx context.Context, record types.TargetGroup) error {
	described, err := c.elb.DescribeTargetGroupAttributes(ctx, &elb.DescribeTargetGroupAttributesInput{TargetGroupArn: record.TargetGroupArn})
	if err != nil {
		return err
	}
	attributes := map[string]string{}
	for _, a := range described.Attributes {
		attributes[sdk.ToString(a.Key)] = sdk.ToString(a.Value)
	}
	delay, err := strconv.Atoi(attributes["deregistration_delay.timeout_seconds"])
	if err != nil {
		return err
	}
	registered, err := c.elb.DescribeTargetHealth(ctx, &elb.DescribeTargetHealthInput{TargetGroupArn: record.TargetGroupArn})
	if err != nil {
		return err
	}
	targets := map[string]target{}
	for _, d := range registered.TargetHealthDescriptions {
		if i := c.Instance(*d.Target.Id); i != nil && d.TargetHealth.State != draining {
			targets[i.ID] = target{addr: i.Addr, zone: i.Zone}
		}
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	g := c.balancers.groups[*record.TargetGroupArn]
	if g == nil {
		g = &targetGroup{targets: map[string]*target{}}
		c.balancers.groups[*record.TargetGroupArn] = g
	}
	g.targetGroupSettings = targetGroupSettings{
		port: *record.Port, checkProtocol: string(record.HealthCheckProtocol), checkPath: sdk.ToString(record.HealthCheckPath),
		checkInterval:    time.Duration(*record.HealthCheckIntervalSeconds) * time.Second,
		healthyThreshold: int(*record.HealthyThresholdCount), unhealthyThreshold: int(*record.UnhealthyThresholdCount),
		deregistrationDelay:       time.Duration(delay) * time.Second,
		terminateOnDeregistration: attributes["deregistration_delay.connection_termination.enabled"] == "true",
		preserveClientIP:          attributes["preserve_client_ip.enabled"] != "false", // the default for instance targets
	}
	g.checkCodes, g.registrationDelay = successCodes(record.Matcher), c.delays.Registration
	g.register(targets, time.Now())
	return nil
}

// successCodes returns the range of a matcher. The default of an NLB is 200 to 399 ("Health check settings").
func successCodes(m *types.Matcher) (codes [2]int) {
	if m == nil {
		return [2]int{200, 399}
	}
	if n, _ := fmt.Sscanf(sdk.ToString(m.HttpCode), "%d-%d", &codes[0], &codes[1]); n < 2 {
		codes[1] = codes[0]
	}
	return codes
}

// reasons has the reason code of each state but healthy ("Health check reason codes").
var reasons = map[string]string{
	registering: "Elb.RegistrationInProgress", initial: "Elb.InitialHealthChecking", unhealthy: "Target.FailedHealthChecks", draining: "Target.DeregistrationInProgress", unused: "Target.NotRegistered",
}

// describeTargetHealth answers in the emulator's place, which calls every registered target healthy.
func (c *Cloud) describeTargetHealth(w http.ResponseWriter, r *http.Request, form url.Values) {
	c.mu.Lock()
	defer c.mu.Unlock()
	g := c.balancers.groups[form.Get("TargetGroupArn")]
	if g == nil {
		c.forward(w, r) // it has no targets yet, or does not exist
		return
	}
	var ids []string
	for n := 1; form.Has(fmt.Sprintf("Targets.member.%d.Id", n)); n++ {
		ids = append(ids, form.Get(fmt.Sprintf("Targets.member.%d.Id", n)))
	}
	if ids == nil {
		ids = slices.DeleteFunc(slices.Sorted(maps.Keys(g.targets)), func(id string) bool { return g.targets[id].state == unused })
	}
	fmt.Fprint(w, "<DescribeTargetHealthResponse><DescribeTargetHealthResult><TargetHealthDescriptions>")
	for _, id := range ids {
		state, reason := unused, ""
		if t := g.targets[id]; t != nil {
			state = t.state
		}
		if state != healthy {
			reason = "<Reason>" + reasons[state] + "</Reason>"
		}
		if state == registering {
			state = initial
		}
		fmt.Fprintf(w, "<member><Target><Id>%s</Id><Port>%d</Port></Target><TargetHealth><State>%s</State>%s</TargetHealth></member>", id, g.port, state, reason)
	}
	fmt.Fprint(w, "</TargetHealthDescriptions></DescribeTargetHealthResult></DescribeTargetHealthResponse>")
}
