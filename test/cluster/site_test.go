package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	elbv2 "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/internal/testing/testca"
)

// site is where the machines of a cluster stand. Control-plane nodes serve the API and kops-controller at their own
// addresses, the load balancer forwards to them as AWS's does, and workers boot by their user-data and then probe the API
// all the time. All addresses are local in the tests' network namespace.
type site struct {
	t       *testing.T
	cluster string
	api     netip.AddrPort // of the API server, which stands for each control-plane node's
	ca      *testca.Authority
	gossip  string // the hosts file of nodes that gossip
	store   nodeConfigs
	elb     *elbv2.Client
	ec2     *ec2.Client

	mu          sync.Mutex // guards what follows
	seen        *observe.Cluster
	relays      map[netip.AddrPort]*relay
	controllers map[netip.AddrPort]*controller
	workers     map[string]*worker
	problems    map[string]string // why an instance is no node, by its ID
}

var _ kopstest.Environment = (*site)(nil)

func newSite(t *testing.T, cluster string, api string, ca *testca.Authority, store nodeConfigs) *site {
	t.Helper()
	c, err := config.LoadDefaultConfig(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	s := &site{
		t: t, cluster: cluster, api: netip.MustParseAddrPort(api), ca: ca, store: store, elb: elbv2.NewFromConfig(c), ec2: ec2.NewFromConfig(c),
		relays: make(map[netip.AddrPort]*relay), controllers: make(map[netip.AddrPort]*controller), workers: make(map[string]*worker), problems: make(map[string]string),
	}
	t.Cleanup(s.close)
	return s
}

func (s *site) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, w := range s.workers {
		w.end()
	}
	for _, c := range s.controllers {
		c.Close()
	}
	for _, r := range s.relays {
		r.Close()
	}
}

// Prepare implements [kopstest.Environment].
func (s *site) Prepare(ctx context.Context, seen *observe.Cluster) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seen = seen
	if s.torn() {
		return errors.New("a control-plane node was replaced during this look")
	}
	there := make(map[netip.AddrPort]bool)
	if err := s.controlPlane(there); err != nil {
		return err
	}
	for _, lb := range seen.Cloud.LoadBalancers {
		if err := s.balance(ctx, lb, there); err != nil {
			return err
		}
	}
	for at, r := range s.relays {
		if !there[at] {
			r.Close()
			delete(s.relays, at)
		}
	}
	for at, c := range s.controllers {
		if !there[at] {
			c.Close()
			delete(s.controllers, at)
		}
	}
	living := make(map[string]bool)
	for _, g := range seen.Cloud.Groups {
		for _, i := range g.Living() {
			living[i.ID] = true
		}
	}
	for id, w := range s.workers {
		if !living[id] {
			w.end()
		}
	}
	return nil
}

// torn reports whether the calls of a look saw different moments: a load balancer has a target that no group had yet.
func (s *site) torn() bool {
	lb, _ := s.seen.Cloud.APIBalancer()
	l, _ := lb.Listener(443)
	return slices.ContainsFunc(l.Targets, func(t cloud.Target) bool { return !s.instance(t.ID).Addr.IsValid() })
}

// controlPlane makes each control-plane node serve.
func (s *site) controlPlane(there map[netip.AddrPort]bool) error {
	for _, g := range s.seen.Cloud.Groups {
		for _, i := range g.Living() {
			if g.Role != cluster.RoleControlPlane || !i.Addr.IsValid() {
				continue
			}
			boot := kopstest.UserData(g, i)
			if boot == nil {
				return fmt.Errorf("what %s boots with could not be read", i.ID)
			}
			api, config := netip.AddrPortFrom(i.Addr, 443), netip.AddrPortFrom(i.Addr, kops.ControllerPort)
			there[api], there[config] = true, true
			if err := s.forward(api, s.api); err != nil {
				return err
			}
			if s.controllers[config] == nil {
				c, err := s.startController(config, boot.KopsVersion)
				if err != nil {
					return err
				}
				s.controllers[config] = c
			}
		}
	}
	return nil
}

// forward starts a relay at an address where there is none, and determines where it sends to.
func (s *site) forward(at netip.AddrPort, to ...netip.AddrPort) error {
	if s.relays[at] == nil {
		r, err := startRelay(at)
		if err != nil {
			return err
		}
		s.relays[at] = r
	}
	s.relays[at].send(to...)
	return nil
}

// balance makes a load balancer forward.
func (s *site) balance(ctx context.Context, lb cloud.LoadBalancer, there map[netip.AddrPort]bool) error {
	migrate, zones := true, map[netip.Addr]string{}
	if lb.Class == "network" {
		var err error
		if migrate, zones, err = s.zones(ctx, lb); err != nil {
			return err
		}
	}
	for _, l := range lb.Listeners {
		for _, addr := range lb.Addresses {
			var to []netip.AddrPort
			for _, id := range receives(l, func(id string) bool { return migrate || s.instance(id).Zone == zones[addr] }) {
				to = append(to, netip.AddrPortFrom(s.instance(id).Addr, uint16(l.Port)))
			}
			at := netip.AddrPortFrom(addr, uint16(l.Port))
			there[at] = true
			if err := s.forward(at, to...); err != nil {
				return err
			}
		}
	}
	return nil
}

// zones returns whether a load balancer sends across zones, and the zone of each of its addresses.
func (s *site) zones(ctx context.Context, lb cloud.LoadBalancer) (migrate bool, of map[netip.Addr]string, err error) {
	attributes, err := s.elb.DescribeLoadBalancerAttributes(ctx, &elbv2.DescribeLoadBalancerAttributesInput{LoadBalancerArn: &lb.ID})
	if err != nil {
		return false, nil, err
	}
	for _, a := range attributes.Attributes {
		migrate = migrate || aws.ToString(a.Key) == "load_balancing.cross_zone.enabled" && aws.ToString(a.Value) == "true"
	}
	interfaces, err := s.ec2.DescribeNetworkInterfaces(ctx, &ec2.DescribeNetworkInterfacesInput{})
	if err != nil {
		return false, nil, err
	}
	of = make(map[netip.Addr]string)
	for _, n := range interfaces.NetworkInterfaces {
		if addr, err := netip.ParseAddr(aws.ToString(n.PrivateIpAddress)); err == nil && strings.HasPrefix(aws.ToString(n.Description), "ELB net/"+lb.Name+"/") {
			of[addr] = aws.ToString(n.AvailabilityZone)
		}
	}
	return migrate, of, nil
}

func (s *site) instance(id string) cloud.Instance {
	for _, g := range s.seen.Cloud.Groups {
		if n := slices.IndexFunc(g.Instances, func(i cloud.Instance) bool { return i.ID == id }); n >= 0 {
			return g.Instances[n]
		}
	}
	return cloud.Instance{}
}

// dialController connects to the kops-controller of a control-plane node.
func (s *site) dialController(id string) (net.Conn, error) {
	s.mu.Lock()
	at := s.instance(id).Addr
	s.mu.Unlock()
	return net.DialTimeout("tcp", netip.AddrPortFrom(at, kops.ControllerPort).String(), 5*time.Second)
}
