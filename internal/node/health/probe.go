package health

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/node/dialerr"
)

// maxResponse bounds a response in bytes, headers and body together. An API server's has about 500.
const maxResponse = 32 << 10

// prober sends the requests. It is immutable and shared by all targets.
type prober struct {
	dial           func(context.Context, netip.AddrPort) (net.Conn, error)
	connectTimeout time.Duration // for a connection
	tls            *tls.Config
	request        *http.Request
	// requestBytes is request encoded: encoding it each time was a tenth of the cost of a check.
	requestBytes []byte
	path         string // as configured, for Result.Reason
}

// probeConn is an established connection to one server. It has no goroutine of its
// own and is not safe for concurrent use.
type probeConn struct {
	raw    net.Conn
	tls    *tls.Conn
	budget *io.LimitedReader
	reader *bufio.Reader
}

// open connects to addr and performs the TLS handshake.
func (p *prober) open(ctx context.Context, addr netip.AddrPort) (*probeConn, *probeFailure) {
	connecting, cancel := context.WithTimeout(ctx, p.connectTimeout)
	defer cancel()
	raw, err := p.dial(connecting, addr)
	if err != nil {
		return nil, &probeFailure{connect, err}
	}
	conn := tls.Client(raw, p.tls)
	if err := conn.HandshakeContext(ctx); err != nil {
		raw.Close()
		return nil, &probeFailure{handshake, err}
	}
	budget := &io.LimitedReader{R: conn}
	return &probeConn{raw: raw, tls: conn, budget: budget, reader: bufio.NewReader(budget)}, nil
}

// close closes the connection without a TLS close_notify, which could block on a dead peer.
func (l *probeConn) close() { l.raw.Close() }

// get sends one request. It returns the status, how long the response took, and whether the connection can be used
// again.
func (l *probeConn) get(ctx context.Context, p *prober) (status int, rtt time.Duration, reusable bool, err error) {
	stop := context.AfterFunc(ctx, func() { l.raw.SetDeadline(time.Unix(1, 0)) })
	// If the AfterFunc has run, the connection is left with a past deadline.
	defer func() { reusable = stop() && reusable }()

	l.budget.N = maxResponse
	began := time.Now()
	if _, err := l.tls.Write(p.requestBytes); err != nil {
		return 0, 0, false, err
	}
	res, err := http.ReadResponse(l.reader, p.request)
	if err != nil {
		return 0, 0, false, err
	}
	rtt = time.Since(began)
	_, err = io.Copy(io.Discard, res.Body)
	res.Body.Close()
	return res.StatusCode, rtt, err == nil && !res.Close && l.reader.Buffered() == 0, nil
}

// probe checks addr over kept, or over a new connection if kept is nil, for at most limit. It returns the connection
// to keep for the next probe, if any, and how long the response took; otherwise the connection is closed.
func (p *prober) probe(ctx context.Context, addr netip.AddrPort, kept *probeConn, limit time.Duration) (outcome, *probeConn, time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	o := outcome{kept: kept != nil}
	l := kept
	if l == nil {
		var f *probeFailure
		if l, f = p.open(ctx, addr); f != nil {
			if f.stage == connect {
				limit = min(limit, p.connectTimeout)
			}
			return o.classifyError(f, limit), nil, 0
		}
	}
	status, rtt, reusable, err := l.get(ctx, p)
	if err != nil {
		l.close()
		return o.classifyError(&probeFailure{p.path, err}, limit), nil, 0
	}
	o.kind, o.reason = p.classifyStatus(status)
	// The client's identity is fixed per connection: a new or renewed certificate needs a new connection.
	unknown := status == http.StatusUnauthorized && p.tls.GetClientCertificate != nil
	if !reusable || unknown || o.kind != answered {
		l.close()
		l = nil
	}
	return o, l, rtt
}

// classifyStatus maps an HTTP status to an outcome. A server that wants credentials works, and without them there is
// no more to learn. One with an internal error still serves its clients; one that does not know the path is not an
// API server.
func (p *prober) classifyStatus(status int) (outcomeKind, string) {
	path := p.path
	switch status {
	case http.StatusNotFound:
		// kops-controller has /healthz from kOps 1.36 on (v1.35.2:cmd/kops-controller/pkg/server/server.go:123). Its
		// certificate has identified it.
		if path == "/healthz" && strings.HasPrefix(p.tls.ServerName, "kops-controller.internal.") {
			return answered, "/healthz returns 404, which is normal before kOps 1.36"
		}
	case http.StatusOK:
		return answered, path + " returns 200"
	case http.StatusUnauthorized, http.StatusForbidden:
		return answered, fmt.Sprintf("%s returns %d: responding, but readiness is unknown", path, status)
	}
	if status >= 500 {
		return notReady, fmt.Sprintf("%s returns %d", path, status)
	}
	return wrongServer, fmt.Sprintf("%s returns %d", path, status)
}

// The stages of opening a connection.
const (
	connect   = "connect"
	handshake = "tls handshake"
)

// probeFailure is a probe that failed: at which stage (connect, handshake or the path), and why.
type probeFailure struct {
	stage string
	err   error
}

// classifyError returns o with the kind and reason of a failed probe. Reasons contain nothing that differs from probe
// to probe, so that a lasting error is logged once.
func (o outcome) classifyError(f *probeFailure, limit time.Duration) outcome {
	if verify, ok := errors.AsType[*tls.CertificateVerificationError](f.err); ok {
		o.kind, o.reason = wrongServer, humanize.Line("certificate: "+describeCertificateError(verify))
		return o
	}
	o.kind, o.reason = silent, humanize.Line(f.stage+": "+rootCause(f.err))
	switch dialerr.Classify(f.err) {
	case dialerr.LocalFailure:
		o.kind = localFailure
	case dialerr.Silence:
		o.timedOut = true
		o.noConn = f.stage == connect || f.stage == handshake
		o.unreachable = f.stage == connect
	}
	var timeout net.Error
	if errors.As(f.err, &timeout) && timeout.Timeout() {
		o.reason = fmt.Sprintf("%s: no response in %s", f.stage, humanize.Duration(limit))
	}
	return o
}

// rootCause returns the innermost useful text: "connection refused" without the addresses and the system call, which are
// in the log line already.
func rootCause(err error) string {
	var sys *os.SyscallError
	var op *net.OpError
	switch {
	case errors.As(err, &sys):
		return sys.Err.Error()
	case errors.As(err, &op):
		return op.Err.Error()
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "connection closed by the server"
	default:
		return err.Error()
	}
}

// describeCertificateError describes what is wrong with a certificate. The standard text for an expired one contains the
// current time, so each probe's would differ.
func describeCertificateError(err *tls.CertificateVerificationError) string {
	var invalid x509.CertificateInvalidError
	if errors.As(err, &invalid) && invalid.Reason == x509.Expired && invalid.Cert != nil {
		return fmt.Sprintf("valid only from %s to %s, and this node's clock is outside that period",
			invalid.Cert.NotBefore.UTC().Format(time.RFC3339), invalid.Cert.NotAfter.UTC().Format(time.RFC3339))
	}
	return strings.TrimPrefix(err.Err.Error(), "x509: ")
}
