package kopsexec

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/kube/portforward"
)

// Controllers probes kops-controller on each control-plane node. The load balancer's health check cannot be used: it
// requests /healthz, which kops-controller serves only from 1.36 on, and older nodes keep their kops-controller until
// they are replaced. They still serve new workers: /bootstrap is the same in 1.35 and 1.36, and the load balancer sends
// to all targets while none is healthy.
type Controllers interface {
	// Answering returns the nodes whose kops-controller responds with a certificate for its name from the cluster's CA.
	Answering(ctx context.Context, nodes []netip.Addr) ([]netip.Addr, error)
}

// ControllerProber probes kops-controllers and caches the results, for callers that observe a cluster without an
// [Executor].
type ControllerProber struct {
	Controllers Controllers
	answers     probeCache
}

// MarkAnswering marks the targets of port 3988 that respond, whatever their health check reports. It returns an error
// only if a probe was needed and could not be made.
func (a *ControllerProber) MarkAnswering(ctx context.Context, o *cloud.Observation) error {
	return a.answers.markRespondingKopsControllerTargets(ctx, a.Controllers, o)
}

// markRespondingKopsControllerTargets probes the NLB targets whose health check is inconclusive, and updates o.
func (m *probeCache) markRespondingKopsControllerTargets(ctx context.Context, c Controllers, o *cloud.Observation) error {
	if c == nil || o == nil {
		return nil
	}
	var asked []netip.Addr
	unheard := func(visit func(t *cloud.Target, at netip.Addr)) {
		for _, lb := range o.LoadBalancers {
			l, ok := lb.Listener(kops.ControllerPort)
			if !ok {
				continue
			}
			for n, t := range l.Targets {
				if at := instanceAddress(o, t.ID); at.IsValid() && !t.Answers && o.HealthCheckInconclusive(l, t) {
					visit(&l.Targets[n], at)
				}
			}
		}
	}
	unheard(func(_ *cloud.Target, at netip.Addr) {
		if !slices.Contains(asked, at) {
			asked = append(asked, at)
		}
	})
	if len(asked) == 0 {
		return nil
	}
	answering, err := m.get(ctx, c, asked)
	unheard(func(t *cloud.Target, at netip.Addr) { t.Answers = slices.Contains(answering, at) })
	return err
}

func instanceAddress(o *cloud.Observation, id string) netip.Addr {
	for _, g := range o.Groups {
		for _, i := range g.Instances {
			if i.ID == id {
				return i.Addr
			}
		}
	}
	return netip.Addr{}
}

// probeCache keeps probe results briefly: the cluster is observed every few seconds, and each probe takes several round
// trips.
type probeCache struct {
	mu        sync.Mutex // guards the fields below; held during probes
	probed    []netip.Addr
	answering []netip.Addr
	at        time.Time
}

const probeCacheTTL = 15 * time.Second

// get returns the nodes whose kops-controller responds. It reuses a recent result only if all of them responded.
func (m *probeCache) get(ctx context.Context, c Controllers, nodes []netip.Addr) ([]netip.Addr, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.at) < probeCacheTTL && slices.Equal(m.probed, nodes) && len(m.answering) == len(nodes) {
		return m.answering, nil
	}
	answering, err := c.Answering(ctx, nodes)
	if err != nil {
		answering = nil // unknown counts as not answering
	}
	m.probed, m.answering, m.at = nodes, answering, time.Now()
	return answering, err
}

// PortForwardControllers implements [Controllers] with port-forwards through the cluster's API server.
type PortForwardControllers struct {
	// Cluster is the cluster's name. Required.
	Cluster string
	// Via is the kubeconfig. Its certificate authority is kops-controller's, too.
	Via kube.Config
}

var _ Controllers = PortForwardControllers{}

// controllerTimeout bounds what one kops-controller may take to answer.
const controllerTimeout = 10 * time.Second

// Answering returns the nodes whose kops-controller responds to an HTTPS probe through a port forward.
func (f PortForwardControllers) Answering(ctx context.Context, nodes []netip.Addr) ([]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	api, err := kube.Open(f.Via)
	if err != nil {
		return nil, err
	}
	defer api.Close()
	if err := rest.LoadTLSFiles(api.Rest); err != nil {
		return nil, fmt.Errorf("read the certificate authority of the kubeconfig: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(api.Rest.CAData) {
		return nil, errors.New("the kubeconfig has no certificate authority, which is needed to verify kops-controller's certificate")
	}
	gateway, err := portforward.Open(ctx, f.Via)
	if err != nil {
		return nil, err
	}
	answers := make([]bool, len(nodes))
	var asking sync.WaitGroup
	for n, node := range nodes {
		asking.Go(func() { answers[n] = f.probe(ctx, gateway, node, roots) == nil })
	}
	asking.Wait()
	var all []netip.Addr
	for n, node := range nodes {
		if answers[n] {
			all = append(all, node)
		}
	}
	return all, nil
}

// probe returns an error if a node's kops-controller does not respond. Any HTTP status counts: /healthz returns 200
// from kOps 1.36 on and 404 before.
func (f PortForwardControllers) probe(ctx context.Context, gateway *portforward.Gateway, node netip.Addr, roots *x509.CertPool) error {
	ctx, cancel := context.WithTimeout(ctx, controllerTimeout)
	defer cancel()
	name := kops.ControllerPrefix + f.Cluster
	transport := &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return gateway.Dial(ctx, netip.AddrPortFrom(node, kops.ControllerPort))
		},
		TLSClientConfig:   &tls.Config{RootCAs: roots, ServerName: name, MinVersion: tls.VersionTLS12},
		DisableKeepAlives: true,
	}
	defer transport.CloseIdleConnections()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+name+"/healthz", nil)
	if err != nil {
		return err
	}
	answer, err := transport.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("call kops-controller on %s: %w", node, err)
	}
	return answer.Body.Close()
}

// checkBalancerTargets reports whether every control-plane node is a working target of the load balancer on all the
// ports.
func (w snapshot) checkBalancerTargets(ports []int) (ok bool, why string) {
	lb, found := w.balancer()
	if !found {
		return false, noBalancer
	}
	want := w.controlPlaneSize()
	var descriptions []string
	for _, port := range ports {
		l, found := lb.Listener(port)
		if !found {
			return false, fmt.Sprintf("%s has no listener on port %d", lb.Name, port)
		}
		working := 0
		for _, t := range l.Targets {
			if t.Works() {
				working++
			}
		}
		switch {
		case working < want:
			return false, fmt.Sprintf("%d of %d control-plane nodes answer on port %d", working, want, port)
		case l.Healthy() == 0:
			descriptions = append(descriptions, fmt.Sprintf("%d of %d control-plane nodes answer on port %d of %s; their health checks fail, which is normal before kOps 1.36, and the load balancer then sends traffic to all targets", working, want, port, lb.Name))
		default:
			descriptions = append(descriptions, fmt.Sprintf("%d of %d control-plane nodes answer on port %d of %s (health check: %s)", working, want, port, lb.Name, l.Check))
		}
	}
	return true, strings.Join(descriptions, "; ")
}
