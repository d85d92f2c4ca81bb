package node

import (
	"net/netip"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/muster-dev/muster/internal/node/balance"
	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/health"
	"github.com/muster-dev/muster/internal/node/status"
)

// Report returns the node's present state.
func (n *Node) Report() status.Report {
	r := status.Report{
		Binary:  n.opts.Binary,
		Version: n.opts.Version,
		Cluster: n.cfg.Cluster,
		Node:    n.cfg.Node,
		Role:    string(n.cfg.Role),
		Uptime:  time.Since(n.started).Seconds(),
		Hosts:   "disabled",
	}
	for _, s := range n.services {
		v, problems := n.reportService(s)
		r.Services = append(r.Services, v)
		r.Problems = append(r.Problems, problems...)
	}
	if n.hosts != nil {
		r.SetHostsStatus(n.hosts.Status())
		r.AddHostsOverrides(n.hosts.Overrides())
	}
	if n.stream != nil {
		if addr := n.stream.Connected.Load(); addr != nil {
			r.Stream = addr.String()
		} else {
			r.Problems = append(r.Problems, "no endpoint stream from any control-plane node")
		}
	}
	if n.slice != nil {
		if why := n.slice.Failing.Load(); why != nil {
			r.Problems = append(r.Problems, "the EndpointSlice of "+n.cfg.FullName(n.slice.Service)+" cannot be read: "+*why)
		}
	}
	n.reportIdentity(&r)
	r.Problems = append(r.Problems, n.conditions.list()...)
	if n.mesh != nil {
		r.Mesh = n.mesh.View()
	}
	return r
}

// reportService returns the present state of a service, and what is wrong with it.
func (n *Node) reportService(s *service) (v status.ServiceView, problems []string) {
	set, ok := n.view.ServingSet(s.cfg.Name)
	v = status.ServiceView{
		Name:     n.cfg.FullName(s.cfg.Name),
		Serving:  set.Endpoints(),
		Isolated: set.Isolated(),
		Known:    s.describeServers(n.view.AllEndpoints(s.cfg.Name)),
	}
	if !s.cfg.Balance.IsZero() {
		v.Balancer = s.cfg.Balance.String()
	}
	if s.resetter != nil {
		v.Resets = &status.Resets{Count: s.resetter.count.Load()}
	} else if s.cannotReset != nil {
		v.Resets = &status.Resets{Unavailable: s.cannotReset.Error()}
	}
	if !ok {
		problems = append(problems, "no endpoint known for "+v.Name)
	} else if set.Isolated() {
		problems = append(problems, "every known server of "+v.Name+" appears to be down from this node; keeping the last good addresses")
	}
	for _, left := range n.view.DescribeRejected(s.cfg.Name) {
		problems = append(problems, "ignoring invalid addresses for "+v.Name+": "+left+"; fix services.publish on the control-plane node that published them")
	}
	if why := s.unchecked.Load(); why != nil {
		problems = append(problems, "servers of "+v.Name+" are used without verification: "+*why)
	}
	if why := s.anonymous.Load(); why != nil {
		problems = append(problems, "health checks of "+v.Name+" are anonymous, and may not detect a server that is not ready: "+*why)
	}
	return v, problems
}

// describeServers adds the health check results and connection counts to endpoints.
func (s *service) describeServers(endpoints []endpoint.Endpoint) []status.Server {
	servers := status.Servers(endpoints)
	var checks map[netip.AddrPort]health.Result
	if c := s.checker.Load(); c != nil {
		checks = c.Results()
	}
	open := make(map[netip.AddrPort]int)
	if s.balancer != nil {
		for _, st := range s.balancer.Stats().Servers {
			open[st.Addr] = st.Active
		}
	}
	for i := range servers {
		server := &servers[i]
		if r, ok := checks[server.Addr]; ok {
			server.Since, server.Reason, server.RTT = &r.Since, r.Reason, r.RTT.Seconds()
		}
		server.Connections = open[server.Addr]
	}
	return servers
}

// registry returns the node's metrics, read from the same state as the status.
func (n *Node) registry() *prometheus.Registry {
	more := status.NodeCollector{Balancers: make(map[string]*balance.Balancer)}
	if n.stream != nil {
		more.StreamConnected = func() bool { return n.stream.Connected.Load() != nil }
	}
	for _, s := range n.services {
		if s.balancer != nil {
			more.Balancers[n.cfg.FullName(s.cfg.Name)] = s.balancer
		}
	}
	reg := status.NewRegistry(n.Report)
	reg.MustRegister(more)
	return reg
}
