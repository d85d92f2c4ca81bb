package labctl

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"syscall"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/rehearse/lab"
	"github.com/muster-dev/muster/internal/timing"
)

// ErrNoLab says that no lab runs in a directory.
var ErrNoLab = errors.New("no lab is running")

// ErrSlowLab says that a lab is running but did not respond in time.
var ErrSlowLab = errors.New("is running but did not respond")

// Client talks to the supervisor of the lab in a directory.
type Client struct{ Dir string }

// Timeouts of requests. A status reads the usage of every process of the lab.
const (
	callTimeout   = 10 * time.Second
	statusTimeout = 30 * time.Second
)

// call makes one request to the lab's control socket, like request, and returns [ErrSlowLab] after timeout.
func (c Client) call(ctx context.Context, timeout time.Duration, method, path string, payload, result any) error {
	bounded, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := c.request(bounded, method, path, payload, result)
	// EAGAIN: the socket's queue of connections is full.
	if ctx.Err() == nil && (errors.Is(err, context.DeadlineExceeded) || errors.Is(err, syscall.EAGAIN)) {
		return fmt.Errorf("the lab in %s %w within %s; this machine may be overloaded, so try again when it is less busy", c.Dir, ErrSlowLab, humanize.Duration(timeout))
	}
	return err
}

// request sends payload, unless nil, to the lab's control socket, and decodes the JSON response into result.
func (c Client) request(ctx context.Context, method, path string, payload, result any) error {
	var sent bytes.Buffer
	if payload != nil {
		if err := json.NewEncoder(&sent).Encode(payload); err != nil {
			return err
		}
	}
	client := http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", SocketPath(c.Dir))
		},
	}}
	req, err := http.NewRequestWithContext(ctx, method, "http://lab"+path, &sent)
	if err != nil {
		return err
	}
	resp, err := client.Do(req)
	if err != nil {
		if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" && !op.Timeout() && ctx.Err() == nil {
			return fmt.Errorf("%w in %s; start one with muster lab up -f MANIFEST", ErrNoLab, c.Dir)
		}
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxBody))
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		var problem struct{ Error string }
		if json.Unmarshal(body, &problem) == nil && problem.Error != "" {
			err := errors.New(problem.Error)
			if resp.StatusCode == http.StatusBadRequest {
				return &lab.UsageError{Err: err}
			}
			return err
		}
		return fmt.Errorf("the lab returned %s", resp.Status)
	}
	return json.Unmarshal(body, result)
}

// maxBody bounds a request or response body, in bytes.
const maxBody = 4 << 20

// Status returns the current state of the lab.
func (c Client) Status(ctx context.Context) (st Status, err error) {
	err = c.call(ctx, statusTimeout, http.MethodGet, "/status", nil, &st)
	return st, err
}

// BriefStatus returns the current state of the lab without the kernel's data about processes, which is slow to read.
func (c Client) BriefStatus(ctx context.Context) (st Status, err error) {
	err = c.call(ctx, statusTimeout, http.MethodGet, "/status?outline", nil, &st)
	return st, err
}

// InjectFault injects a fault into a node, or one of the lab's choice if node is empty. It returns a description.
func (c Client) InjectFault(ctx context.Context, kind, node string) (what string, err error) {
	err = c.call(ctx, callTimeout, http.MethodPost, "/fault?"+url.Values{"kind": {kind}, "node": {node}}.Encode(), nil, &what)
	return what, err
}

// Down stops the lab and waits up to 20 s for its supervisor to end.
func (c Client) Down(ctx context.Context) error {
	var ignored string
	if err := c.call(ctx, callTimeout, http.MethodPost, "/down", nil, &ignored); err != nil {
		return err
	}
	deadline := time.Now().Add(20 * time.Second)
	for time.Now().Before(deadline) {
		if _, err := os.Stat(SocketPath(c.Dir)); errors.Is(err, os.ErrNotExist) {
			return nil
		}
		if timing.Sleep(ctx, 50*time.Millisecond) != nil {
			return ctx.Err()
		}
	}
	return fmt.Errorf("the lab in %s is still stopping", c.Dir)
}
