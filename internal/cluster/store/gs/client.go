package gs

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"golang.org/x/oauth2"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/timing"
)

const (
	requestTimeout = time.Minute
	maxAttempts    = 6
	minBackoff     = 200 * time.Millisecond
	maxBackoff     = 5 * time.Second
)

// request is one call of the API that can be repeated.
type request struct {
	method, url string
	contentType string
	body        []byte
}

// client sends requests and retries transient failures. All requests may be repeated: writes carry a precondition, or
// may overwrite.
type client struct {
	http    *http.Client
	backoff time.Duration // before the first retry; zero means minBackoff
}

// statusError is an unsuccessful response.
type statusError struct {
	status  int
	message string
}

func (e *statusError) Error() string {
	return fmt.Sprintf("the server returned %d %s: %s", e.status, http.StatusText(e.status), e.message)
}

// isTransient reports the statuses that Google documents as retryable.
func (e *statusError) isTransient() bool {
	return e.status == http.StatusRequestTimeout || e.status == http.StatusTooManyRequests || e.status >= http.StatusInternalServerError
}

// do sends a request, with retries, and returns the body and header of a successful response.
func (c *client) do(ctx context.Context, r request) ([]byte, http.Header, error) {
	backoff := cmp.Or(c.backoff, minBackoff)
	for attempt := 1; ; attempt++ {
		body, header, err := c.sendOnce(ctx, r)
		if err == nil || attempt == maxAttempts || ctx.Err() != nil || !isRetryable(err) {
			return body, header, err
		}
		if timing.Sleep(ctx, backoff/2+rand.N(backoff)) != nil {
			return nil, nil, ctx.Err()
		}
		backoff = min(2*backoff, maxBackoff)
	}
}

func isRetryable(err error) bool {
	if a, ok := errors.AsType[*statusError](err); ok {
		return a.isTransient()
	}
	return !errors.As(err, new(*oauth2.RetrieveError))
}

func (c *client) sendOnce(ctx context.Context, r request) (responseBody []byte, header http.Header, err error) {
	req, err := http.NewRequestWithContext(ctx, r.method, r.url, bytes.NewReader(r.body))
	if err != nil {
		return nil, nil, err
	}
	if r.contentType != "" {
		req.Header.Set("Content-Type", r.contentType)
	}
	res, err := c.http.Do(req)
	if err != nil {
		return nil, nil, err
	}
	defer res.Body.Close()
	body, err := store.ReadContent(res.Body)
	switch {
	case errors.Is(err, store.ErrTooLarge):
		return nil, nil, &statusError{status: res.StatusCode, message: err.Error()}
	case err != nil:
		return nil, nil, err
	case res.StatusCode/100 != 2:
		return nil, nil, &statusError{status: res.StatusCode, message: errorMessage(body)}
	}
	return body, res.Header, nil
}

// errorMessage returns Google's error message, or the beginning of the body.
func errorMessage(body []byte) string {
	var e struct {
		Error struct {
			Message string `json:"message"`
		} `json:"error"`
	}
	if json.Unmarshal(body, &e) == nil && e.Error.Message != "" {
		return e.Error.Message
	}
	return fmt.Sprintf("%.80q", body)
}
