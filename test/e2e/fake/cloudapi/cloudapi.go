// Package cloudapi has the calls that fakes make to their cloud, with the credentials that kOps gives the real programs. The vendors' SDKs
// would make every image tens of megabytes larger.
package cloudapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"time"
)

const (
	timeout = 10 * time.Second
	// metadataService is where kOps's own programs ask on Hetzner and OpenStack. It is an address of the sandbox's router.
	metadataService = "http://169.254.169.254/"
)

// ErrNotFound is the error for a status of 404, or an empty list.
var ErrNotFound = errors.New("not found")

// A Server is an instance or a server.
type Server struct {
	ID, Zone, Addr string
	// ProviderID and Datacenter are set only where a fake needs them.
	ProviderID, Datacenter string
}

// A Volume is attached to at most one server.
type Volume struct {
	ID, Zone, Server string
	Attaching        bool
	Tags             map[string]string
}

// A Request has a body that is sent as it is if it is a string, and otherwise as JSON.
type Request struct {
	Method, URL string
	Header      http.Header
	Body        any
	Client      *http.Client // nil for the default
	sign        func(*http.Request) error
}

// Send returns the body and the header of a successful answer.
func (r Request) Send(ctx context.Context) (body []byte, _ http.Header, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if text, isText := r.Body.(string); isText || r.Body == nil {
		body = []byte(text)
	} else if body, err = json.Marshal(r.Body); err != nil {
		return nil, nil, err
	}
	request, err := http.NewRequestWithContext(ctx, r.Method, r.URL, bytes.NewReader(body))
	if err != nil {
		return nil, nil, err
	}
	maps.Copy(request.Header, r.Header)
	if r.sign != nil {
		if err := r.sign(request); err != nil {
			return nil, nil, err
		}
	}
	response, err := cmp.Or(r.Client, http.DefaultClient).Do(request)
	if err != nil {
		return nil, nil, err
	}
	defer response.Body.Close()
	switch body, err = io.ReadAll(response.Body); {
	case response.StatusCode == http.StatusNotFound:
		err = fmt.Errorf("%s: %w", r.URL, ErrNotFound)
	case response.StatusCode >= http.StatusMultipleChoices:
		err = fmt.Errorf("%s: %s: %s", r.URL, response.Status, body)
	}
	return body, response.Header, err
}

// Decode sends the request, and decodes its answer as JSON.
func (r Request) Decode(ctx context.Context, answer any) error {
	data, _, err := r.Send(ctx)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, answer)
}
