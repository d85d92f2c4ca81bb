// Package kube opens the client of a cluster's API server, found by kubeconfig. Its [Reader] sends GET requests, access reviews and dry
// runs through that client, and bounds the size of responses. Callers decode what they need, and there is no cache.
package kube

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"sync"

	_ "k8s.io/client-go/plugin/pkg/client/auth" // the auth providers of kubectl and kOps, such as oidc
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/klog/v2"

	"github.com/muster-dev/muster/internal/kube/typed"
)

// Config selects the cluster.
type Config struct {
	// Kubeconfig is the path of the file. Default: $KUBECONFIG, then ~/.kube/config.
	Kubeconfig string
	// Context is a context of the file. Default: its current context.
	Context string
	// Breaker is set if the API server was found down. Default none.
	Breaker *Breaker
	// Route can move the requests to another address. Default none.
	Route *Route
	// Transport takes the place of the network, and is spoken to in JSON. Default none.
	Transport http.RoundTripper
}

// ConfigError is a kubeconfig that cannot be used.
type ConfigError struct{ err error }

// Error implements error.
func (e *ConfigError) Error() string {
	return fmt.Sprintf("kubeconfig: %v; select the cluster with --kubeconfig or $KUBECONFIG, and --context", e.err)
}

// Unwrap implements error.
func (e *ConfigError) Unwrap() error { return e.err }

// Client sends requests to one API server, without a limit on their rate. It is safe for concurrent use.
type Client struct {
	Reader

	// Rest is the configuration for client-go's libraries.
	Rest *rest.Config
	// Base is the API server's URL.
	Base *url.URL
}

// silenceLibraries discards the logs of client-go, which logs what it also returns. Once, because klog's logger is a
// variable without a lock.
var silenceLibraries = sync.OnceFunc(func() { klog.SetSlogLogger(slog.New(slog.DiscardHandler)) })

// Open reads the kubeconfig and makes no request. Errors are *ConfigError.
func Open(cfg Config) (*Client, error) {
	config, err := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(loadingRules(cfg.Kubeconfig), &clientcmd.ConfigOverrides{CurrentContext: cfg.Context}).ClientConfig()
	switch {
	case clientcmd.IsEmptyConfig(err) && cfg.Kubeconfig != "":
		return nil, &ConfigError{fmt.Errorf("%s has no current context with a cluster", cfg.Kubeconfig)}
	case clientcmd.IsEmptyConfig(err): // its message recommends $KUBERNETES_MASTER, which kubectl no longer reads
		return nil, &ConfigError{errors.New("none found (tried $KUBECONFIG and ~/.kube/config)")}
	case err != nil:
		return nil, &ConfigError{errorOnOneLine(err)}
	}
	if cfg.Transport != nil {
		config.ContentType = "application/json"
		config.Wrap(func(http.RoundTripper) http.RoundTripper { return cfg.Transport })
	}
	if cfg.Breaker != nil {
		config.Wrap(cfg.Breaker.wrap)
	}
	if cfg.Route != nil {
		config.Wrap(cfg.Route.wrap)
	}
	return newClient(config)
}

func newClient(config *rest.Config) (*Client, error) {
	base, _, err := rest.DefaultServerUrlFor(config)
	if err != nil {
		return nil, &ConfigError{errorOnOneLine(err)}
	}

	unlimited := rest.CopyConfig(config)
	unlimited.QPS, unlimited.WarningHandler = -1, rest.NoWarnings{}
	client, err := typed.New(unlimited)
	if err != nil {
		return nil, &ConfigError{errorOnOneLine(err)}
	}

	return &Client{Reader: Reader{Client: client, failsFast: true}, Rest: config, Base: base}, nil
}

func errorOnOneLine(err error) error {
	return errors.New(strings.Join(strings.Fields(err.Error()), " "))
}

// Close closes idle connections.
func (c *Client) Close() { typed.CloseIdleConnections(c.Client) }
