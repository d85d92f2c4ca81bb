package config

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/muster-dev/muster/internal/node/enrol"
	"github.com/muster-dev/muster/internal/node/identity"
)

func (c Config) validate() error {
	var errs []error
	wantErr := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }

	errs = append(errs, c.validateIdentity()...)
	if len(c.Services) == 0 {
		wantErr("services is empty; list at least api.internal")
	}
	seen := make(map[string]bool)
	for i, s := range c.Services {
		at := s.fieldPath(i)
		for _, n := range append([]string{s.Name}, s.Aliases...) {
			if !slices.Contains(clusterNames, n) {
				wantErr("%s: name %q; only %s belong to the cluster", at, n, strings.Join(clusterNames, ", "))
			}
			if seen[n] {
				wantErr("%s: name %q is listed twice", at, n)
			}
			seen[n] = true
		}
		errs = append(errs, c.validateService(at, s)...)
	}
	if _, err := c.Pin(); err != nil {
		wantErr("caPin: %w", err)
	}
	if !slices.Contains([]string{"text", "json"}, c.Log.Format) {
		wantErr("log.format %q; want text or json", c.Log.Format)
	}
	if !slices.Contains([]string{"debug", "info", "warn", "error"}, c.Log.Level) {
		wantErr("log.level %q; want debug, info, warn or error", c.Log.Level)
	}
	if o := c.Mesh; o != nil {
		if !o.Listen.IsValid() {
			wantErr("overlay.listen is not set; set it to this node's ADDRESS:%d", MeshPort)
		}
		if o.Keyring == "" {
			wantErr("overlay.keyring is not set; gossip is always encrypted (muster init writes a keyring)")
		}
	}
	errs = append(errs, c.validateDiscovery()...)
	errs = append(errs, c.validateListeners()...)
	if s := c.EndpointSlice; s != nil {
		if !slices.ContainsFunc(c.Services, func(of Service) bool { return of.Name == s.Service }) {
			wantErr("endpointSlice.service %q is not among the services", s.Service)
		}
		if (s.Certificate == "") != (s.Key == "") {
			wantErr("endpointSlice.certificate, endpointSlice.key: set both or neither")
		}
		if s.Certificate != "" && s.TokenFile != "" {
			wantErr("endpointSlice.certificate, endpointSlice.tokenFile: set only one")
		}
	}
	return errors.Join(errs...)
}

// validateListeners finds addresses that cannot all be listened on, and balancers that
// would be of no use.
func (c Config) validateListeners() (errs []error) {
	type listener struct {
		what string
		addr netip.AddrPort
	}
	all := []listener{{"status.listen", c.Status.Listen.AddrPort}}
	if c.Discovery != nil {
		all = append(all, listener{"discovery.listen", c.Discovery.Listen.AddrPort})
	}
	if c.Mesh != nil {
		all = append(all, listener{"overlay.listen", c.Mesh.Listen.AddrPort})
	}
	balances := false
	for i, s := range c.Services {
		if s.Balance.IsZero() {
			continue
		}
		balances = true
		what := s.fieldPath(i) + ": balance"
		if s.Balance.Port() == 0 {
			errs = append(errs, fmt.Errorf("%s %s: set a fixed port, so that clients can find the local balancer", what, s.Balance))
		}
		all = append(all, listener{what, s.Balance.AddrPort})
		for j, of := range c.Services {
			if slices.ContainsFunc(slices.Concat(of.LoadBalancer, of.Addresses, []netip.AddrPort{of.Publish.AddrPort}), func(a netip.AddrPort) bool { return addrsConflict(a, s.Balance.AddrPort) }) {
				errs = append(errs, fmt.Errorf("%s: %s is this node's own local balancer, so connections would loop; list only servers", of.fieldPath(j), s.Balance))
			}
		}
	}
	for i, l := range all {
		for _, other := range all[:i] {
			if addrsConflict(l.addr, other.addr) {
				errs = append(errs, fmt.Errorf("%s %s: already used by %s; choose another port", l.what, l.addr, other.what))
			}
		}
	}
	if c.Role == identity.Worker && c.Hosts.Disabled && !balances {
		errs = append(errs, errors.New("hosts.disabled is set and no service has balance, so the daemon would do nothing; enable one of them"))
	}
	return errs
}

// addrsConflict reports whether a and b have the same nonzero port, and the same IP address or a wildcard one.
func addrsConflict(a, b netip.AddrPort) bool {
	if !a.IsValid() || !b.IsValid() || a.Port() == 0 || a.Port() != b.Port() {
		return false
	}
	return a.Addr().Unmap() == b.Addr().Unmap() || a.Addr().IsUnspecified() || b.Addr().IsUnspecified()
}

// fieldPath identifies the service at index i in error messages.
func (s Service) fieldPath(i int) string { return fmt.Sprintf("services[%d] %q", i, s.Name) }

// validateIdentity is stricter than certificates require: the names end up in records, in hosts files and in
// Kubernetes, which all use lowercase.
func (c Config) validateIdentity() (errs []error) {
	for _, f := range []struct{ field, name, example string }{{"cluster", c.Cluster, "home.example"}, {"node", c.Node, "worker-1"}} {
		lower := strings.ToLower(f.name)
		switch {
		case f.name == "":
			errs = append(errs, fmt.Errorf("%s is not set; set it to a name such as %s", f.field, f.example))
		case enrol.CheckNodeName(f.name) == nil:
		case enrol.CheckNodeName(lower) == nil:
			errs = append(errs, fmt.Errorf("%s: %q is not in lower case; write %s", f.field, f.name, lower))
		default:
			errs = append(errs, fmt.Errorf("%s: %q is not a DNS name; use letters, digits and inner hyphens, as in %s", f.field, f.name, f.example))
		}
	}
	if !c.Role.Valid() {
		errs = append(errs, fmt.Errorf("role %q; want %s or %s", c.Role, identity.ControlPlane, identity.Worker))
	}
	return errs
}

var (
	srvName    = regexp.MustCompile(`^_[A-Za-z0-9-]+\._tcp(\.[A-Za-z0-9-]+)+\.?$`)
	serverName = regexp.MustCompile(`^[A-Za-z0-9_-]+(\.[A-Za-z0-9_-]+)*$`)
)

// validateService returns the errors in one service's settings. at is the prefix of the errors.
func (c Config) validateService(at string, s Service) (errs []error) {
	if !strings.HasPrefix(s.Check, "/") {
		errs = append(errs, fmt.Errorf("%s: check %q; want a path such as /readyz", at, s.Check))
	}
	if s.Publish.IsValid() && c.Role != identity.ControlPlane {
		errs = append(errs, fmt.Errorf("%s: publish: only control-plane nodes publish", at))
	}
	errs = append(errs, c.validatePublish(at, s)...)
	if s.Balance.IsValid() && !s.Balance.Addr().IsLoopback() {
		errs = append(errs, fmt.Errorf("%s: balance %s: the local balancer listens on loopback only", at, s.Balance))
	}
	if _, err := netip.ParseAddr(s.ServerName); err != nil && !serverName.MatchString(s.ServerName) {
		errs = append(errs, fmt.Errorf("%s: serverName %q; want a name or address in the servers' certificates, such as kubernetes", at, s.ServerName))
	}
	if (s.Certificate == "") != (s.Key == "") {
		errs = append(errs, fmt.Errorf("%s: certificate, key: set both or neither", at))
	}
	if s.SRV != "" && !srvName.MatchString(s.SRV) {
		errs = append(errs, fmt.Errorf("%s: srv %q; want a name such as _https._tcp.api.example.com", at, s.SRV))
	}
	if s.AdoptPort != 0 && (c.Role != identity.Worker || c.Hosts.Disabled) {
		errs = append(errs, fmt.Errorf("%s: adoptPort applies only to workers that maintain the hosts file", at))
	}
	known := len(s.LoadBalancer)+len(s.Addresses) > 0 || s.Publish.IsValid() || s.AdoptPort != 0
	if !known && c.Mesh == nil && (c.Discovery == nil || len(c.Discovery.Servers) == 0) {
		errs = append(errs, fmt.Errorf("%s: no source of server addresses; set loadBalancer, addresses, discovery.servers or overlay.listen", at))
	}
	for _, a := range slices.Concat(s.LoadBalancer, s.Addresses) {
		if !IsUnicastAddrPort(a) {
			errs = append(errs, fmt.Errorf("%s: %q is not a valid server ADDRESS:PORT", at, a))
		}
	}
	return errs
}

func (c Config) validateDiscovery() (errs []error) {
	d := c.Discovery
	if d == nil {
		return nil
	}
	if d.Listen.IsValid() && c.Role != identity.ControlPlane {
		errs = append(errs, errors.New("discovery.listen: only control-plane nodes serve it"))
	}
	if (d.CAKey == "") != (d.Tokens == "") {
		errs = append(errs, errors.New("discovery.caKey, discovery.tokens: enrollment needs both"))
	}
	if c.Role == identity.Worker && len(d.Servers) == 0 {
		errs = append(errs, errors.New("discovery.servers is empty; a worker needs a server to enroll with and get updates from"))
	}
	for _, a := range d.Servers {
		if !IsUnicastAddrPort(a) {
			errs = append(errs, fmt.Errorf("discovery.servers: %q is not a valid server ADDRESS:PORT", a))
		}
	}
	return errs
}

// maxSocketPath is how long the path of a Unix socket may be, in bytes: the kernel's
// field for it is that long, with a zero byte at its end.
const maxSocketPath = len(syscall.RawSockaddrUnix{}.Path) - 1

// Check validates s, without accessing the machine.
func (s Status) Check() error {
	if n := len(s.Socket); n > maxSocketPath {
		return fmt.Errorf("the path has %d bytes, and a socket's may have at most %d; use a shorter one, such as /run/muster/status", n, maxSocketPath)
	}
	return nil
}
