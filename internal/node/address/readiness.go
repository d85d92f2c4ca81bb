package address

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"sync/atomic"
	"time"
)

// readiness is how well a server works.
type readiness int

const (
	unchecked readiness = iota // no verdict yet
	down                       // accepts no connections
	notReady                   // accepts connections, but hangs or fails /readyz
	ready
)

// health is the readiness of a server, with the reason unless it is ready.
type health struct {
	readiness readiness
	why       string
}

const (
	// checkInterval is the pause between two checks of the node's own server.
	checkInterval = time.Second
	// checkTimeout bounds a connection within a subnet, one lost packet included, and then the response.
	checkTimeout = 2 * time.Second
	// failureThreshold is how many checks in a row must fail before a server that accepts connections is not ready. Moving
	// the address cuts all its connections, which one slow response is not worth.
	failureThreshold = 3
)

// monitor turns the checks of one server into a verdict. One goroutine calls check; any may call health.
type monitor struct {
	dial     func(context.Context) (net.Conn, error)
	host     string // of requests
	failures int    // in a row
	verdict  atomic.Pointer[health]
}

func newReadinessMonitor(server netip.AddrPort) *monitor {
	return &monitor{host: server.String(), dial: func(ctx context.Context) (net.Conn, error) {
		return (&net.Dialer{Timeout: checkTimeout}).DialContext(ctx, "tcp", server.String())
	}}
}

func (m *monitor) health() health {
	if h := m.verdict.Load(); h != nil {
		return *h
	}
	return health{unchecked, "has not passed a check yet"}
}

// run checks the server until ctx ends. It runs beside the rounds, so that a slow server delays no renewal of a lease.
func (m *monitor) run(ctx context.Context) {
	for ctx.Err() == nil {
		m.check(ctx)
		select {
		case <-ctx.Done():
		case <-time.After(checkInterval):
		}
	}
}

// check requests the server's /readyz once, and returns its readiness, which also depends on earlier checks.
func (m *monitor) check(ctx context.Context) health {
	conn, err := m.dial(ctx)
	if err != nil {
		m.verdict.Store(&health{down, "accepts no connections"})
		return m.health()
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if err := checkReadyz(conn, m.host); err == nil {
		m.failures = 0
		m.verdict.Store(&health{readiness: ready})
	} else if m.failures++; m.failures >= failureThreshold || m.health().readiness == down {
		m.verdict.Store(&health{notReady, "is not ready: " + err.Error()})
	}
	return m.health()
}

// errNoResponse has no details, so that a lasting failure is logged once.
var errNoResponse = errors.New("no response to /readyz")

// checkReadyz returns an error if a server does not respond, or responds with a status of 500 or above. Any other response
// shows that the process runs, and there is no more to learn: kOps turns anonymous requests off, so that its API servers
// respond with 401, and --port may name a server that wants a client certificate or speaks no TLS.
func checkReadyz(conn net.Conn, host string) error {
	conn.SetDeadline(time.Now().Add(checkTimeout))
	raw := &sniffer{Conn: conn}
	// This process has no CA and sends no secret. The kubelet's probes do not verify certificates either.
	status, err := getReadyz(tls.Client(raw, &tls.Config{InsecureSkipVerify: true}), host)
	var op *net.OpError
	switch {
	case raw.notTLS, errors.As(err, &op) && op.Op == "remote error": // as crypto/tls reports an alert
		return nil
	case err != nil:
		return errNoResponse
	case status >= http.StatusInternalServerError:
		return fmt.Errorf("/readyz returns %d", status)
	}
	return nil
}

func getReadyz(conn net.Conn, host string) (status int, err error) {
	_, err = fmt.Fprintf(conn, "GET /readyz HTTP/1.1\r\nHost: %s\r\nUser-Agent: muster-agent-hold\r\nConnection: close\r\n\r\n", host)
	if err != nil {
		return 0, err
	}
	res, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return 0, err
	}
	defer res.Body.Close()
	return res.StatusCode, nil
}

// sniffer notes whether the first byte from a server is something other than the start of a TLS handshake, and bounds how
// much is read.
type sniffer struct {
	net.Conn
	read   int
	notTLS bool
}

const (
	recordHandshake = 22 // RFC 8446, section 5.1
	maxRead         = 128 << 10
)

// Read reads from the connection and notes whether the first byte is a TLS handshake. It fails after maxRead bytes.
func (s *sniffer) Read(buf []byte) (int, error) {
	if s.read > maxRead {
		return 0, errNoResponse
	}
	n, err := s.Conn.Read(buf)
	if s.read == 0 && n > 0 {
		s.notTLS = buf[0] != recordHandshake
	}
	s.read += n
	return n, err
}
