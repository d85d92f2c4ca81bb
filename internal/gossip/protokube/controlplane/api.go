package controlplane

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/muster-dev/muster/internal/disk/kubeconfig"
	"github.com/muster-dev/muster/internal/humanize"
)

const (
	// requestTimeout bounds one request to the API server, which is on this machine.
	requestTimeout = 15 * time.Second
	// maxAnswer bounds an answer, in bytes: more than etcd stores of one object.
	maxAnswer = 4 << 20
)

// apiClient is a client of the node's API server.
type apiClient struct {
	server *url.URL
	client *http.Client
}

// connect returns a client for the API server of a kubeconfig, if that server can return the kube-system namespace.
func connect(ctx context.Context, path string) (*apiClient, error) {
	present, err := kubeconfig.Read(path)
	if err != nil {
		return nil, err
	}
	server, config, err := present.Server()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	a := &apiClient{server, &http.Client{Transport: &http.Transport{TLSClientConfig: config}, Timeout: requestTimeout}}
	if err := a.request(ctx, http.MethodGet, "namespaces/kube-system", nil, new(struct{})); err != nil {
		a.close()
		return nil, fmt.Errorf("call the API server at %s: %w", server.Host, err)
	}
	return a, nil
}

func (a *apiClient) close() { a.client.CloseIdleConnections() }

// A statusError is a response other than 200: a Kubernetes Status.
type statusError struct {
	code    int
	Message string `json:"message"`
}

func (r statusError) Error() string {
	return fmt.Sprintf("%d %s", r.code, cmp.Or(humanize.Line(r.Message), http.StatusText(r.code)))
}

// request reads an object of the core group, or changes it by a merge patch (RFC 7386), and decodes it into answer.
func (a *apiClient) request(ctx context.Context, method, object string, patch []byte, answer any) error {
	req, err := http.NewRequestWithContext(ctx, method, a.server.JoinPath("api/v1", object).String(), bytes.NewReader(patch))
	if err != nil {
		return err
	}
	req.Header.Set("User-Agent", "muster-peer")
	if patch != nil {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	res, err := a.client.Do(req)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		err = failed.Err // the caller describes the request
	}
	if err != nil {
		return err
	}
	defer res.Body.Close()
	body := json.NewDecoder(io.LimitReader(res.Body, maxAnswer))
	if res.StatusCode != http.StatusOK {
		r := statusError{code: res.StatusCode}
		_ = body.Decode(&r) // the code has to do
		return r
	}
	return body.Decode(answer)
}
