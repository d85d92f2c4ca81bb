// Package kube sends GET requests, access reviews and dry runs to a cluster's API server, found by kubeconfig, and bounds the size of responses.
//
// It is not a general client and knows no types of Kubernetes: callers decode what they need. It changes nothing and has
// no cache.
package kube

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"

	_ "k8s.io/client-go/plugin/pkg/client/auth" // the auth providers of kubectl and kOps, such as oidc
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/klog/v2"

	"github.com/muster-dev/muster/internal/humanize"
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

// StatusError is a response that does not report success.
type StatusError struct {
	Code    int    // HTTP status
	Message string // one line
}

// NotFound reports whether the object does not exist.
func (e *StatusError) NotFound() bool { return e.Code == http.StatusNotFound }

// Error implements error.
func (e *StatusError) Error() string {
	return fmt.Sprintf("the API server returned HTTP %d: %s", e.Code, e.Message)
}

// Denied reports whether the credentials do not allow the request.
func (e *StatusError) Denied() bool {
	return e.Code == http.StatusForbidden || e.Code == http.StatusUnauthorized
}

// Client sends requests to one API server. It is safe for concurrent use.
type Client struct {
	// Rest is the configuration for client-go's libraries.
	Rest *rest.Config
	// Base is the API server's URL.
	Base *url.URL
	http *http.Client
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
	client, err := rest.HTTPClientFor(config)
	if err != nil {
		return nil, &ConfigError{errorOnOneLine(err)}
	}
	return &Client{Rest: config, Base: base, http: client}, nil
}

func errorOnOneLine(err error) error {
	return errors.New(strings.Join(strings.Fields(err.Error()), " "))
}

// Close closes idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Get decodes the JSON at a path, relative to the server's URL, into answer. A response of more than limit bytes is an
// error; one other than 200 is a *StatusError. There is no deadline but ctx's.
func (c *Client) Get(ctx context.Context, path string, query url.Values, limit int64, answer any) error {
	body, err := c.Read(ctx, path, query, limit+1)
	switch {
	case err != nil:
		return err
	case int64(len(body)) > limit:
		return fmt.Errorf("the API server's response is larger than %s bytes", humanize.Thousands(int(limit)))
	}
	if err := json.Unmarshal(body, answer); err != nil {
		return fmt.Errorf("decode the API server's response: %w", err)
	}
	return nil
}

// Read returns the first limit bytes of the response at a path. A response other than 200 is a *StatusError. There is no
// deadline but ctx's.
func (c *Client) Read(ctx context.Context, path string, query url.Values, limit int64) ([]byte, error) {
	at := c.Base.JoinPath(path)
	at.RawQuery = query.Encode()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, at.String(), nil)
	if err != nil {
		return nil, err
	}
	return send(c.http, req, limit, http.StatusOK)
}

// send returns the first limit bytes of the response to a request. A response with another status than a wanted one is a *StatusError.
func send(client *http.Client, req *http.Request, limit int64, wanted ...int) ([]byte, error) {
	req.Header.Set("Accept", "application/json, */*") // the kubelet answers 406 to a request for a log that accepts only JSON
	resp, err := client.Do(req)
	var withURL *url.Error
	switch {
	case errors.As(err, &withURL):
		return nil, withURL.Err // callers name the request
	case err != nil:
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, limit))
	if err == nil && !slices.Contains(wanted, resp.StatusCode) {
		return nil, statusError(resp.StatusCode, body)
	}
	return body, err
}

func statusError(code int, body []byte) error {
	var status struct {
		Message string `json:"message"`
	}
	if json.Unmarshal(body, &status) != nil || status.Message == "" {
		status.Message = http.StatusText(code)
	}
	return &StatusError{Code: code, Message: strings.Join(strings.Fields(status.Message), " ")}
}
