package kube

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kube/typed"
)

// A Reader reads objects of any kind through a client, and makes access reviews and dry runs. It changes nothing. Its requests have no
// deadline but their context's. Its errors are one line, and wrap those of client-go.
type Reader struct {
	Client typed.Client

	// failsFast keeps client-go from repeating a request whose response has the header Retry-After.
	failsFast bool
}

// IsDenied reports whether the API server has rejected the credentials of a request, or they do not allow it.
func IsDenied(err error) bool { return apierrors.IsForbidden(err) || apierrors.IsUnauthorized(err) }

// Get decodes the JSON at a path, relative to the server's URL, into answer. A response of more than limit bytes is an error.
func (r Reader) Get(ctx context.Context, path string, query url.Values, limit int64, answer any) error {
	return decode(ctx, r.request(http.MethodGet, path, query), limit, answer)
}

// Read returns the first limit bytes of the response at a path.
func (r Reader) Read(ctx context.Context, path string, query url.Values, limit int64) ([]byte, error) {
	return read(ctx, r.request(http.MethodGet, path, query), limit)
}

func (r Reader) request(method, path string, query url.Values) *rest.Request {
	// The kubelet answers 406 to a request for a log that accepts only JSON.
	request := r.Client.CoreV1().RESTClient().Verb(method).AbsPath(path).SetHeader("Accept", "application/json, */*")
	for name := range query {
		request.Param(name, query.Get(name))
	}

	if r.failsFast {
		request.MaxRetries(0)
	}
	return request
}

func decode(ctx context.Context, request *rest.Request, limit int64, answer any) error {
	body, err := read(ctx, request, limit+1)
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

func read(ctx context.Context, request *rest.Request, limit int64) ([]byte, error) {
	body, err := request.Stream(ctx)
	if err != nil {
		return nil, reword(err)
	}
	defer body.Close()

	return io.ReadAll(io.LimitReader(body, limit))
}

// reword leaves the URL out of an error of client-go, since callers name the request, and puts a response's status on one line.
func reword(err error) error {
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return rewordedError{failed.Err.Error(), err}
	}
	refusal, ok := errors.AsType[*apierrors.StatusError](err)
	if !ok {
		return err
	}

	status := &refusal.ErrStatus
	status.Message = strings.Join(strings.Fields(status.Message), " ")
	if apierrors.IsUnexpectedServerError(err) { // the body is no Status, but such as a proxy's page
		status.Message = http.StatusText(int(status.Code))
	}
	return fmt.Errorf("the API server returned HTTP %d: %w", status.Code, refusal)
}

type rewordedError struct {
	text  string
	cause error
}

func (e rewordedError) Error() string { return e.text }
func (e rewordedError) Unwrap() error { return e.cause }
