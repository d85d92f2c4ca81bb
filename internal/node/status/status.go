// Package status defines the report of a node daemon, serves it with the metrics and health
// endpoints, and reads it from a running daemon.
package status

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/node/connlimit"
	"github.com/muster-dev/muster/internal/node/endpoint"
	"github.com/muster-dev/muster/internal/node/hosts"
)

// Report is a node's status: the body of /status.
type Report struct {
	Binary          string        `json:"program"`
	Version         string        `json:"version,omitempty"`
	Cluster         string        `json:"cluster"`
	Node            string        `json:"node"`
	Role            string        `json:"role"`
	Uptime          float64       `json:"uptimeSeconds"`
	Problems        []string      `json:"problems"`           // empty when all is well
	Identity        string        `json:"identity,omitempty"` // none yet, or the URI
	Expires         *time.Time    `json:"identityExpires,omitempty"`
	Services        []ServiceView `json:"services"`
	Hosts           string        `json:"hosts"`
	Written         int           `json:"hostsWrites"`      // blocks written since the start
	Repairs         int           `json:"hostsRepairs"`     // foreign edits of the block overwritten
	Stream          string        `json:"stream,omitempty"` // the server that the endpoint stream comes from
	Mesh            *MeshView     `json:"overlay,omitempty"`
	AddonsAndLabels string        `json:"duties,omitempty"` // protokube's tasks on a control-plane node: "ok", or what is not done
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

// Server is one known server of a service, with the state of its health checks and its connections through the local
// balancer.
type Server struct {
	endpoint.Endpoint
	Since       *time.Time `json:"since,omitempty"`       // when Health took its value; nil where nothing is checked
	Reason      string     `json:"reason,omitempty"`      // for Health, in a few words
	RTT         float64    `json:"rttSeconds,omitempty"`  // of the last check that was answered
	Connections int        `json:"connections,omitempty"` // open through the local balancer
}

// Servers wraps each endpoint in a Server for the status report, without check details or connection counts.
func Servers(endpoints []endpoint.Endpoint) []Server {
	return lists.Map(endpoints, func(e endpoint.Endpoint) Server { return Server{Endpoint: e} })
}

// MeshView is the gossip mesh as the node sees it.
type MeshView struct {
	Members []string          `json:"members"`
	Records int               `json:"records"`
	Dropped map[string]uint64 `json:"dropped,omitempty"` // by reason
}

// withEmptyLists returns r with empty lists in place of nil ones: readers of the JSON can iterate over [], but not over
// null.
func (r Report) withEmptyLists() Report {
	r.Problems = orEmpty(r.Problems)
	r.Services = slices.Clone(orEmpty(r.Services))
	for i := range r.Services {
		s := &r.Services[i]
		s.Serving, s.Known = orEmpty(s.Serving), orEmpty(s.Known)
	}
	if r.Mesh != nil {
		o := *r.Mesh
		o.Members = orEmpty(o.Members)
		r.Mesh = &o
	}
	return r
}

func orEmpty[E any](s []E) []E {
	if s == nil {
		return []E{}
	}
	return s
}

// SetHostsStatus copies the status of the hosts block into r.
func (r *Report) SetHostsStatus(s hosts.KeeperStatus) {
	r.Hosts, r.Written, r.Repairs = s.State, s.Written, s.Repairs
	if s.State != "ok" {
		r.Problems = append(r.Problems, "hosts block: "+s.State)
	}
}

// ServeStatus serves /metrics, /healthz, /livez and /status on ln until ctx ends, calling report for each request.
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
			fmt.Fprintln(w, EscapeControlChars(p))
		}
		if len(problems) == 0 {
			fmt.Fprintln(w, "ok")
		}
	})
	mux.HandleFunc("GET /status", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		enc := json.NewEncoder(w)
		enc.SetIndent("", "  ")
		_ = enc.Encode(report().withEmptyLists()) // the reader went away
	})
	return connlimit.Serve(ctx, ln, mux)
}

// EscapeControlChars makes text safe for a terminal. A reason may quote a name from an untrusted certificate.
func EscapeControlChars(text string) string {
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
