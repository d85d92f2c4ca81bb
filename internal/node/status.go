package node

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/muster-dev/muster/internal/node/connlimit"
	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/health"
	"github.com/muster-dev/muster/internal/node/hosts"
)

// Report is what a node says about itself: the body of /status.
type Report struct {
	Program  string        `json:"program"`
	Version  string        `json:"version,omitempty"`
	Cluster  string        `json:"cluster"`
	Node     string        `json:"node"`
	Role     string        `json:"role"`
	Uptime   float64       `json:"uptimeSeconds"`
	Problems []string      `json:"problems"`           // empty when all is well
	Identity string        `json:"identity,omitempty"` // none yet, or the URI
	Expires  *time.Time    `json:"identityExpires,omitempty"`
	Services []ServiceView `json:"services"`
	Hosts    string        `json:"hosts"`
	Written  int           `json:"hostsWrites"`      // blocks written since the start
	Repairs  int           `json:"hostsRepairs"`     // foreign edits of the block overwritten
	Stream   string        `json:"stream,omitempty"` // the server that the endpoint stream comes from
	Overlay  *OverlayView  `json:"overlay,omitempty"`
	Duties   string        `json:"duties,omitempty"` // protokube's on a control-plane node: "ok", or what is not done
}

// ServiceView is one service as the node sees it.
type ServiceView struct {
	Name     string              `json:"name"`
	Serving  []endpoint.Endpoint `json:"serving"`
	Isolated bool                `json:"isolated,omitempty"`
	Known    []Server            `json:"known"`
	Balancer string              `json:"balancer,omitempty"`
	// Resets is nil unless connections to servers that are down are to be reset.
	Resets *Resets `json:"connectionResets,omitempty"`
}

// Resets is what became of other programs' connections to servers that were down.
type Resets struct {
	Count       int64  `json:"count"`
	Unavailable string `json:"unavailable,omitempty"` // why none can be reset on this node
}

// Server is one known server of a service, with what checks and the local balancer have
// to say of it.
type Server struct {
	endpoint.Endpoint
	Since       *time.Time `json:"since,omitempty"`       // when Health took its value; nil where nothing is checked
	Reason      string     `json:"reason,omitempty"`      // for Health, in a few words
	RTT         float64    `json:"rttSeconds,omitempty"`  // of the last check that was answered
	Connections int        `json:"connections,omitempty"` // open through the local balancer
}

// Servers returns servers of which nothing is known but the endpoints.
func Servers(endpoints []endpoint.Endpoint) []Server {
	servers := make([]Server, len(endpoints))
	for i, e := range endpoints {
		servers[i].Endpoint = e
	}
	return servers
}

// OverlayView is the overlay as the node sees it.
type OverlayView struct {
	Members []string          `json:"members"`
	Records int               `json:"records"`
	Dropped map[string]uint64 `json:"dropped,omitempty"` // by reason
}

// Report returns the node's present state.
func (n *Node) Report() Report {
	r := Report{
		Program: n.opts.Program,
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
		r.NoteHosts(n.hosts.Status())
		r.NoteOverrides(n.hosts.Overrides())
	}
	if n.stream != nil {
		if addr := n.stream.connected.Load(); addr != nil {
			r.Stream = addr.String()
		} else {
			r.Problems = append(r.Problems, "no endpoint stream from any control-plane node")
		}
	}
	if n.slice != nil {
		if why := n.slice.failing.Load(); why != nil {
			r.Problems = append(r.Problems, "the EndpointSlice of "+n.cfg.FullName(n.slice.service)+" cannot be read: "+*why)
		}
	}
	n.reportIdentity(&r)
	r.Problems = append(r.Problems, n.troubles.list()...)
	if n.overlay != nil {
		r.Overlay = n.overlay.View()
	}
	return r
}

// reportService returns the present state of a service, and what is wrong with it.
func (n *Node) reportService(s *service) (v ServiceView, problems []string) {
	set, ok := n.view.get(s.cfg.Name)
	v = ServiceView{
		Name:     n.cfg.FullName(s.cfg.Name),
		Serving:  set.Endpoints(),
		Isolated: set.Isolated(),
		Known:    s.servers(n.view.known(s.cfg.Name)),
	}
	if !s.cfg.Balance.IsZero() {
		v.Balancer = s.cfg.Balance.String()
	}
	if s.resetter != nil {
		v.Resets = &Resets{Count: s.resetter.count.Load()}
	} else if s.cannotReset != nil {
		v.Resets = &Resets{Unavailable: s.cannotReset.Error()}
	}
	if !ok {
		problems = append(problems, "no endpoint known for "+v.Name)
	} else if set.Isolated() {
		problems = append(problems, "every known server of "+v.Name+" appears to be down from this node; keeping the last good addresses")
	}
	for _, left := range n.view.refusals(s.cfg.Name) {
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

// servers adds what is known of endpoints here.
func (s *service) servers(endpoints []endpoint.Endpoint) []Server {
	servers := Servers(endpoints)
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

// listed returns r with its lists empty where there is nothing to list: in JSON a reader
// can go through [], and not through null.
func (r Report) listed() Report {
	r.Problems = orEmpty(r.Problems)
	r.Services = slices.Clone(orEmpty(r.Services))
	for i := range r.Services {
		s := &r.Services[i]
		s.Serving, s.Known = orEmpty(s.Serving), orEmpty(s.Known)
	}
	if r.Overlay != nil {
		o := *r.Overlay
		o.Members = orEmpty(o.Members)
		r.Overlay = &o
	}
	return r
}

func orEmpty[E any](s []E) []E {
	if s == nil {
		return []E{}
	}
	return s
}

// NoteHosts takes over what the keeper of the hosts block has to say.
func (r *Report) NoteHosts(s hosts.KeeperStatus) {
	r.Hosts, r.Written, r.Repairs = s.State, s.Written, s.Repairs
	if s.State != "ok" {
		r.Problems = append(r.Problems, "hosts block: "+s.State)
	}
}

// ServeStatus serves /metrics, /healthz, /livez and /status on ln until ctx
// ends, from what report says at the moment of each request.
func ServeStatus(ctx context.Context, ln net.Listener, report func() Report, metrics prometheus.Gatherer) error {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(metrics, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) {
		problems := report().Problems
		if len(problems) > 0 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		for _, p := range problems {
			fmt.Fprintln(w, Plain(p))
		}
		if len(problems) == 0 {
			fmt.Fprintln(w, "ok")
		}
	})
	mux.HandleFunc("GET /status", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		enc := json.NewEncoder(w)
		enc.SetIndent("", "  ")
		_ = enc.Encode(report().listed()) // the reader went away
	})
	return connlimit.Serve(ctx, ln, mux)
}

// Plain returns text for a terminal: what would control it is written out. A reason may
// quote a name from a stranger's certificate.
func Plain(text string) string {
	var b strings.Builder
	for _, r := range text {
		if unicode.IsControl(r) && r != '\n' || unicode.Is(unicode.Cf, r) {
			b.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
			continue
		}
		b.WriteRune(r)
	}
	return b.String()
}
