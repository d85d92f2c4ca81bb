package kube

import (
	"context"
	"net/http"
	"strings"
	"time"

	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/rest"
)

// Prober checks whether an API server answers. It connects as kubectl would, through the same proxy and with the same TLS
// settings and credentials, but opens a new connection each time: an established one hides a load balancer that accepts no more.
type Prober struct {
	client *Client
	// anonymous takes its place while the kubeconfig's exec plugin fails, as after the end of a login. It is nil without a plugin.
	anonymous *Client
}

// NewProber returns a prober whose requests take at most timeout. That does not include the time that an exec plugin takes to
// renew the credentials, which is no downtime. Errors are *ConfigError.
func NewProber(config *rest.Config, timeout time.Duration) (p Prober, err error) {
	p.client, err = newProbeClient(config, timeout)
	if err == nil && config.ExecProvider != nil {
		p.anonymous, err = newProbeClient(rest.AnonymousClientConfig(config), timeout)
	}
	return p, err
}

func newProbeClient(config *rest.Config, timeout time.Duration) (*Client, error) {
	config = rest.CopyConfig(config)
	config.NextProtos = []string{"http/1.1"}
	if config.Proxy == nil { // client-go's default; with one that is set, it shares the transport with no other client
		config.Proxy = utilnet.NewProxierWithNoProxyCIDR(http.ProxyFromEnvironment)
	}
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return singleUseTransport{next, timeout} })
	return newClient(config)
}

// Probe sends one request. A server that rejects the credentials has answered.
func (p Prober) Probe(ctx context.Context) error {
	_, err := p.client.Read(ctx, "version", nil, 0)
	if err != nil && p.anonymous != nil && strings.Contains(err.Error(), "getting credentials: ") { // client-go has sent nothing
		_, err = p.anonymous.Read(ctx, "version", nil, 0)
	}

	if IsDenied(err) {
		return nil
	}
	return err
}

// singleUseTransport gives each request a connection and a deadline of its own. It discards the body of the response.
type singleUseTransport struct {
	next    http.RoundTripper
	timeout time.Duration
}

// RoundTrip sends req with a timeout, on a connection that is not used again, and discards the response's body.
func (s singleUseTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithTimeout(req.Context(), s.timeout)
	defer cancel()
	req = req.Clone(ctx)
	req.Close = true
	resp, err := s.next.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	_ = resp.Body.Close() // the status is all that matters
	resp.Body = http.NoBody
	return resp, nil
}
