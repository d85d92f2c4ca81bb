package status

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/muster-dev/muster/internal/node/balance"
	"github.com/muster-dev/muster/internal/node/endpoint"
)

// NewRegistry returns a registry with the metrics that derive from a daemon's report.
func NewRegistry(report func() Report) *prometheus.Registry {
	reg := prometheus.NewRegistry()
	reg.MustRegister(
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		reportCollector(report),
	)
	return reg
}

// reportCollector turns a Report into samples when it is scraped, so that no counter
// is kept twice.
type reportCollector func() Report

var (
	descBuild     = prometheus.NewDesc("muster_build_info", "Always 1. The labels are the daemon's name and version.", []string{"program", "version"}, nil)
	descEndpoints = prometheus.NewDesc("muster_endpoints", "Known endpoints by health.", []string{"service", "health"}, nil)
	descServing   = prometheus.NewDesc("muster_serving_endpoints", "Endpoints that get new connections. Never 0 once an endpoint is known.", []string{"service"}, nil)
	descIsolated  = prometheus.NewDesc("muster_isolated", "1 while every known server appears to be down from this node.", []string{"service"}, nil)
	descResets    = prometheus.NewDesc("muster_connections_reset_total", "Connections of other processes that were reset because their server was down.", []string{"service"}, nil)
	descStream    = prometheus.NewDesc("muster_stream_connected", "1 while an endpoint stream is open.", nil, nil)
	descProblems  = prometheus.NewDesc("muster_problems", "Problems that /healthz lists.", nil, nil)
	descWrites    = prometheus.NewDesc("muster_hosts_writes_total", "Hosts blocks written.", nil, nil)
	descRepairs   = prometheus.NewDesc("muster_hosts_repairs_total", "Edits of the hosts block by other processes that were undone.", nil, nil)
	descExpiry    = prometheus.NewDesc("muster_identity_expiry_timestamp_seconds", "When the node's certificate expires.", nil, nil)
	descMembers   = prometheus.NewDesc("muster_overlay_members", "Members of the gossip mesh that are considered alive.", nil, nil)
	descRecords   = prometheus.NewDesc("muster_overlay_records", "Gossip records that the node stores, including withdrawn ones.", nil, nil)
	descDropped   = prometheus.NewDesc("muster_overlay_dropped_total", "Gossip records that were rejected, by reason.", []string{"reason"}, nil)
	descDialFails = prometheus.NewDesc("muster_balancer_dial_failures_total", "Failed connection attempts of the local balancer.", []string{"service", "server"}, nil)
	descConns     = prometheus.NewDesc("muster_balancer_connections_total", "Connections through the local balancer.", []string{"service", "server"}, nil)
	descReset     = prometheus.NewDesc("muster_balancer_clients_reset_total", "Client connections that were reset because no server was reachable before the timeout.", []string{"service"}, nil)
	descBytes     = prometheus.NewDesc("muster_balancer_bytes_total", "Bytes through the local balancer. Direction in is from clients to servers.", []string{"service", "server", "direction"}, nil)
	descCheck     = prometheus.NewDesc("muster_check_seconds", "Duration of the last health check that the server responded to.", []string{"service", "server"}, nil)
	descActive    = prometheus.NewDesc("muster_balancer_connections", "Open connections through the local balancer.", []string{"service", "server"}, nil)
)

// Describe implements prometheus.Collector. The set of series depends on the
// configuration, so the collector is unchecked.
func (reportCollector) Describe(chan<- *prometheus.Desc) {}

// samples is where collected samples go.
type samples chan<- prometheus.Metric

func (ch samples) gauge(d *prometheus.Desc, v float64, labels ...string) {
	ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
}

func (ch samples) counter(d *prometheus.Desc, v float64, labels ...string) {
	ch <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, v, labels...)
}

// Collect sends the metrics of the daemon's status report: endpoints, hosts file writes, certificate expiry and gossip.
func (report reportCollector) Collect(out chan<- prometheus.Metric) {
	ch, r := samples(out), report()
	if r.Version != "" {
		ch.gauge(descBuild, 1, r.Binary, r.Version)
	}
	for _, s := range r.Services {
		byHealth := make(map[endpoint.Health]int)
		for _, e := range s.Known {
			byHealth[e.Health]++
		}
		for _, h := range []endpoint.Health{endpoint.Unknown, endpoint.Up, endpoint.Draining, endpoint.Down} {
			ch.gauge(descEndpoints, float64(byHealth[h]), s.Name, h.String())
		}
		for _, server := range s.Known {
			if server.RTT > 0 {
				ch.gauge(descCheck, server.RTT, s.Name, server.Addr.String())
			}
		}
		ch.gauge(descServing, float64(len(s.Serving)), s.Name)
		ch.gauge(descIsolated, boolToFloat(s.Isolated), s.Name)
		if s.Resets != nil {
			ch.counter(descResets, float64(s.Resets.Count), s.Name)
		}
	}
	ch.gauge(descProblems, float64(len(r.Problems)))
	ch.counter(descWrites, float64(r.Written))
	ch.counter(descRepairs, float64(r.Repairs))
	if r.Expires != nil {
		ch.gauge(descExpiry, float64(r.Expires.Unix()))
	}
	if o := r.Mesh; o != nil {
		ch.gauge(descMembers, float64(len(o.Members)))
		ch.gauge(descRecords, float64(o.Records))
		for reason, count := range o.Dropped {
			ch.counter(descDropped, float64(count), reason)
		}
	}
}

// NodeCollector collects the metrics that are not in a node's report.
type NodeCollector struct {
	StreamConnected func() bool                  // nil on a node that reads no endpoint stream
	Balancers       map[string]*balance.Balancer // by the full name of the service
}

// Describe sends nothing, so the collector is unchecked: the set of series depends on the configuration.
func (NodeCollector) Describe(chan<- *prometheus.Desc) {}

// Collect sends whether the endpoint stream is connected, and the local balancers' connection and byte counts.
func (u NodeCollector) Collect(out chan<- prometheus.Metric) {
	ch := samples(out)
	if u.StreamConnected != nil {
		ch.gauge(descStream, boolToFloat(u.StreamConnected()))
	}
	for name, b := range u.Balancers {
		stats := b.Stats()
		ch.counter(descReset, float64(stats.Failed), name)
		for _, st := range stats.Servers {
			ch.counter(descConns, float64(st.Total), name, st.Addr.String())
			ch.counter(descDialFails, float64(st.DialFailures), name, st.Addr.String())
			ch.gauge(descActive, float64(st.Active), name, st.Addr.String())
			ch.counter(descBytes, float64(st.BytesIn), name, st.Addr.String(), "in")
			ch.counter(descBytes, float64(st.BytesOut), name, st.Addr.String(), "out")
		}
	}
}

func boolToFloat(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
