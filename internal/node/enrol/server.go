package enrol

import (
	"cmp"
	"crypto"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"time"

	"golang.org/x/time/rate"

	"github.com/muster-dev/muster/internal/node/identity"
)

// bodyTimeout is how long a request's body may take to arrive, whatever the deadlines of the listener.
const bodyTimeout = 10 * time.Second

// minLifetime leaves a node time to renew, although certificates are backdated.
const minLifetime = 2 * backdate

// ServerConfig says how a [Server] admits nodes.
type ServerConfig struct {
	// CA issues the certificates. Required.
	CA *CA
	// Tokens admits new workers. Required.
	Tokens *TokenStore
	// Ledger remembers what became of certificates. Without one none is refused before it expires.
	Ledger *Ledger
	// Lifetime is how long issued certificates are valid, at least ten minutes. Default DefaultLifetime. A node that
	// is off for more than a third of it needs a new token.
	Lifetime time.Duration
	// Rate is the sustained number of requests a second from one source address. Default 20. Too low a rate slows
	// down a scale-up whose nodes all come through one load balancer's address.
	Rate float64
	// Burst is how many requests one source address may send at once. Default 200.
	Burst int
	// Log gets a line for each certificate and each refusal. Default none.
	Log *slog.Logger
}

func (c ServerConfig) withDefaults() ServerConfig {
	c.Lifetime = cmp.Or(c.Lifetime, DefaultLifetime)
	c.Rate = cmp.Or(c.Rate, 20)
	c.Burst = cmp.Or(c.Burst, 200)
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	return c
}

func (c ServerConfig) validate() error {
	var errs []error
	if c.CA == nil {
		errs = append(errs, errors.New("enrollment server needs a certificate authority"))
	}
	if c.Tokens == nil || c.Tokens.Path == "" {
		errs = append(errs, errors.New("enrollment server needs a token store"))
	}
	if c.Lifetime < minLifetime {
		errs = append(errs, fmt.Errorf("certificate lifetime %s is too short for renewal; want at least %s", c.Lifetime, minLifetime))
	}
	if c.Rate < 0 || c.Burst < 0 {
		errs = append(errs, fmt.Errorf("rate %g and burst %d; neither may be negative", c.Rate, c.Burst))
	}
	return errors.Join(errs...)
}

// A Server is the http.Handler of enrolments and renewals, on [EnrolPath] and [RenewPath]. The caller owns the
// listener, with the TLS of [ServerTLS] and deadlines of its own. Safe for concurrent use.
type Server struct {
	cfg                  ServerConfig
	anonymousLimiter     *limiter[netip.Prefix]
	authenticatedLimiter *limiter[string] // by certificate's node or token's ID
	logLimiter           *rate.Limiter    // for refusals of unauthenticated clients
	mux                  *http.ServeMux
}

// NewServer returns the HTTP handler that issues and renews node certificates, or all errors in cfg, joined.
func NewServer(cfg ServerConfig) (*Server, error) {
	cfg = cfg.withDefaults()
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	s := &Server{
		cfg: cfg, anonymousLimiter: newPerSourceRateLimiter[netip.Prefix](cfg.Rate, cfg.Burst),
		authenticatedLimiter: newPerSourceRateLimiter[string](authenticatedRate, authenticatedBurst), mux: http.NewServeMux(),
	}
	s.logLimiter = rate.NewLimiter(rate.Every(refusalLogInterval), refusalLogBurst)
	s.mux.HandleFunc("POST "+EnrolPath, s.handle("enrol", s.decideEnrollment))
	s.mux.HandleFunc("POST "+RenewPath, s.handle("renew", s.decideRenewal))
	return s, nil
}

// ServeHTTP handles a node's request to enroll (get its first certificate) or to renew its certificate.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) { s.mux.ServeHTTP(w, r) }

// decision is a certificate to issue.
type decision struct {
	key     crypto.PublicKey
	id      identity.Identity
	options IssueOptions
	token   string // the token's ID, for the log
}

// handle returns the handler for enrollment or renewal, named what in logs: it limits the request's size and rate, has
// decide authorize it, issues the certificate and logs the result. decide must not write a response.
func (s *Server) handle(what string, decide func(*http.Request, request) (decision, *apiError)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		req, refusal := readRequest(w, r)
		allowed, authenticated := s.allow(r, req, time.Now())
		if !allowed {
			// Not logged, or a flood would fill the disk.
			w.Header().Set("Retry-After", "1")
			writeAPIError(w, &apiError{http.StatusTooManyRequests, kindRateLimited, "too many requests from this address"})
			return
		}
		log := s.cfg.Log.With("call", what, "source", r.RemoteAddr)
		var g decision
		if refusal == nil {
			g, refusal = decide(r, req)
		}
		var resp response
		if refusal == nil {
			resp, refusal = s.issueCertificate(g)
		}
		if refusal != nil {
			if authenticated || s.logLimiter.Allow() {
				log.Warn("certificate refused", "kind", refusal.kind, "reason", refusal.message, "node", g.id.Node, "token", g.token)
			}
			writeAPIError(w, refusal)
			return
		}
		log.Info("certificate issued", "identity", g.id, "token", g.token, "notAfter", resp.NotAfter)
		writeJSON(w, http.StatusOK, resp)
	}
}

// The rate limit of one node, identified by its certificate or token. It needs only one response.
const (
	authenticatedRate  = 1
	authenticatedBurst = 20
)

// The limit on logged refusals of unauthenticated clients: enough to find a mistyped token, and too few to fill a disk.
const (
	refusalLogInterval = 10 * time.Second
	refusalLogBurst    = 20
)

// allow applies the rate limit, before any costly work. A client with a certificate or a token is limited separately
// from unauthenticated clients, which may share its address behind a load balancer.
func (s *Server) allow(r *http.Request, req request, now time.Time) (allowed, authenticated bool) {
	if id, err := RequireIdentity(r, s.cfg.CA.Verifier()); err == nil {
		return s.authenticatedLimiter.allow(id.String(), now), true
	}
	if id, ok := s.cfg.Tokens.recognizes(req.Token); ok {
		return s.authenticatedLimiter.allow(id, now), true
	}
	return s.anonymousLimiter.allow(identity.SourceOf(remoteAddr(r)), now), false
}

// decideEnrollment authorizes a new worker. The token is checked last, because redeeming it uses it up.
func (s *Server) decideEnrollment(_ *http.Request, req request) (decision, *apiError) {
	csr, id, refusal := parseCSR(req.CSR)
	if refusal != nil {
		return decision{}, refusal
	}
	g := decision{key: csr.PublicKey, id: id}
	if token, err := ParseToken(req.Token); err == nil {
		g.token = token.ID
	}
	if refusal := s.checkIdentityMayEnroll(id); refusal != nil {
		return g, refusal
	}
	hash, err := keyHash(csr.PublicKey)
	if err != nil {
		return g, s.internalError(err)
	}
	if err := s.cfg.Tokens.Redeem(req.Token, id.Node, hash, time.Now()); err != nil {
		if refusal := tokenAPIError(err); refusal != nil {
			return g, refusal
		}
		return g, s.internalError(err)
	}
	return g, nil
}

func (s *Server) checkIdentityMayEnroll(id identity.Identity) *apiError {
	refuse := func(format string, args ...any) *apiError {
		return &apiError{http.StatusForbidden, kindIdentity, fmt.Sprintf(format, args...)}
	}
	switch {
	case id.Cluster != s.cfg.CA.cluster:
		return refuse("%s belongs to another cluster; this one is %q", id, s.cfg.CA.cluster)
	case id.Role != identity.Worker:
		return refuse("only workers can enroll; %s gets its certificate from muster init", id)
	case !isDNSName(id.Node):
		return refuse("node %q is not a DNS name in lower case", id.Node)
	}
	return nil
}

// decideRenewal authorizes a node that still has a valid certificate to get one with the same identity and server names
// for another key.
func (s *Server) decideRenewal(r *http.Request, req request) (decision, *apiError) {
	id, err := RequireIdentity(r, s.cfg.CA.Verifier())
	if errors.Is(err, ErrUnauthenticated) {
		return decision{}, &apiError{http.StatusUnauthorized, kindNoCert, "renewal needs the node's current certificate"}
	}
	if err != nil {
		return decision{}, &apiError{http.StatusForbidden, kindCertRefused, err.Error()}
	}
	g := decision{id: id}
	csr, asked, refusal := parseCSR(req.CSR)
	if refusal != nil {
		return g, refusal
	}
	if asked != id {
		return g, &apiError{http.StatusForbidden, kindIdentity, fmt.Sprintf("%s cannot become %s", id, asked)}
	}
	g.key = csr.PublicKey
	current := r.TLS.PeerCertificates[0]
	if id.Role == identity.ControlPlane {
		g.options = serverNames(current)
		return g, nil
	}
	g.options.Enrolled = enrolledAt(current)
	if err := s.cfg.Ledger.recordRenewal(id, current, csr.PublicKey, time.Now()); errors.Is(err, ErrRevoked) || errors.Is(err, errRenewalTooEarly) {
		return g, &apiError{http.StatusForbidden, kindCertRefused, err.Error()}
	} else if err != nil {
		return g, s.internalError(err)
	}
	return g, nil
}

// serverNames returns options with the server names and addresses of cert.
func serverNames(cert *x509.Certificate) IssueOptions {
	o := IssueOptions{DNSNames: cert.DNSNames}
	for _, ip := range cert.IPAddresses {
		if a, ok := netip.AddrFromSlice(ip); ok {
			o.IPs = append(o.IPs, a.Unmap())
		}
	}
	return o
}

func (s *Server) issueCertificate(g decision) (response, *apiError) {
	g.options.Lifetime = s.cfg.Lifetime
	der, err := s.cfg.CA.Issue(g.key, g.id, g.options)
	if err != nil {
		return response{}, s.internalError(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		return response{}, s.internalError(err)
	}
	return response{
		APIVersion:  APIVersion,
		Certificate: string(encodeCertificatePEM(der)),
		CA:          string(s.cfg.CA.PEM()),
		NotAfter:    cert.NotAfter,
	}, nil
}

// internalError logs err; the client only learns that something went wrong here.
func (s *Server) internalError(err error) *apiError {
	s.cfg.Log.Error("enrollment server error", "err", err)
	return &apiError{http.StatusInternalServerError, kindInternal, "internal server error; see the server's log"}
}

// readRequest reads the body, limited in size and time.
func readRequest(w http.ResponseWriter, r *http.Request) (request, *apiError) {
	control := http.NewResponseController(w)
	// It fails if the writer has no deadlines, as in a test without a network.
	_ = control.SetReadDeadline(time.Now().Add(bodyTimeout))
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxRequest))
	if _, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return request{}, &apiError{http.StatusRequestEntityTooLarge, kindTooLarge, fmt.Sprintf("body exceeds %d bytes", maxRequest)}
	}
	if err != nil {
		return request{}, &apiError{http.StatusRequestTimeout, kindIncomplete, "body did not arrive"}
	}
	_ = control.SetReadDeadline(time.Time{})
	return decodeRequest(body)
}

// remoteAddr is the peer of the connection. Forwarding headers are not trusted.
func remoteAddr(r *http.Request) netip.Addr {
	ap, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return netip.Addr{}
	}
	return ap.Addr()
}

func writeAPIError(w http.ResponseWriter, f *apiError) {
	var body errorBody
	body.Error.Kind, body.Error.Message = f.kind, f.message
	writeJSON(w, f.status, body)
}

func writeJSON(w http.ResponseWriter, status int, v any) {
	data, err := json.Marshal(v)
	if err != nil {
		http.Error(w, "internal server error", http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	// A client that hung up retries.
	_, _ = w.Write(append(data, '\n'))
}
