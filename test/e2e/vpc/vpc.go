//go:build linux

// Package vpc is what all emulated clouds have in common: instances, and the network between them.
//
// The caller's network namespace is the router. It has the resolver, the metadata service and every HTTPS server, and no route out, so
// it has to be that of a [sandbox].
package vpc

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-dev/muster/internal/testing/sandbox"
	"github.com/muster-dev/muster/test/e2e/machine"
)

// The router's addresses. AWS reserves them in kOps's default network, 172.20.0.0/16.
var (
	Gateway  = netip.MustParseAddr("172.20.0.1")
	Services = netip.MustParseAddr("172.20.0.2") // DNS, and every HTTPS server
)

// VolumesDir has a directory for each volume.
const VolumesDir = sandbox.Dir + "/volumes"

// Config configures a network. All fields are required.
type Config struct {
	RootFS string // a Debian with nft(8)
	// RoutePods gives each instance a CNI configuration, and routes its pods' addresses to it, for a cluster whose CNI is a fake.
	RoutePods bool
	// Internet answers for the host names in InternetHosts. No other name outside the cloud resolves.
	Internet      http.Handler
	InternetHosts []string
	Certificate   func(host string) tls.Certificate
	// BeforeDelete is called before a terminated instance's disk is deleted.
	BeforeDelete func(*Instance)
	Log          *log.Logger
}

// A Cloud is what one vendor adds to a network.
type Cloud interface {
	// Handler answers HTTPS requests for the cloud's hosts, and leaves others to next.
	Handler(next http.Handler) http.Handler
	// Resolve returns the addresses of one of the cloud's hosts, and nil for another name.
	Resolve(name string) []netip.Addr
	// Metadata returns the metadata service and its address.
	Metadata() (http.Handler, netip.AddrPort)
	// Run keeps instances and load balancers in line with the cloud's records until ctx ends.
	Run(ctx context.Context) error
}

// A Network is safe for concurrent use.
type Network struct {
	Config

	mu        sync.Mutex
	instances []*Instance
}

// New sets up the router.
func New(c Config) (*Network, error) {
	if !sandbox.Inside() {
		return nil, errors.New("the router would change the host's network")
	}
	err := errors.Join(
		machine.IP("link set lo up", fmt.Sprintf("address add %s dev lo", Gateway), fmt.Sprintf("address add %s dev lo", Services),
			"route add blackhole default"), // a VPC drops packets to an unused address without an answer
		os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0),
		os.MkdirAll(VolumesDir, 0o755),
		syscall.Mount("/dev/ebs", VolumesDir, "tmpfs", 0, "mode=755"), // the real etcd-manager exits unless a mount's source is a path
	)
	if err != nil {
		return nil, fmt.Errorf("set up the router: %w", err)
	}
	return &Network{Config: c}, nil
}

// Serve runs a cloud until ctx ends. It calls listening once all servers accept connections. Machines that run then end with the sandbox.
func (n *Network) Serve(ctx context.Context, cloud Cloud, listening func()) error {
	at := func(port string) string { return net.JoinHostPort(Services.String(), port) }
	metadataService, metadataAddr := cloud.Metadata()
	addErr := machine.IP(fmt.Sprintf("address replace %s dev lo", metadataAddr.Addr()))
	dns, dnsErr := net.ListenPacket("udp", at("53"))
	metadata, metadataErr := net.Listen("tcp", metadataAddr.String())
	https, httpsErr := tls.Listen("tcp", at("443"), &tls.Config{GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		return new(n.Certificate(hello.ServerName)), nil
	}})
	if err := errors.Join(addErr, dnsErr, metadataErr, httpsErr); err != nil {
		return err
	}
	listening()

	group, ctx := errgroup.WithContext(ctx)
	for listener, handler := range map[net.Listener]http.Handler{metadata: metadataService, https: cloud.Handler(n.Internet)} {
		server := &http.Server{Handler: handler, ReadHeaderTimeout: time.Minute, ErrorLog: log.New(io.Discard, "", 0)}
		context.AfterFunc(ctx, func() { server.Close() })
		group.Go(func() error { return server.Serve(listener) })
	}
	context.AfterFunc(ctx, func() { _ = dns.Close() })
	group.Go(func() error { return n.serveDNS(dns, cloud) })
	group.Go(func() error { return cloud.Run(ctx) })
	return group.Wait()
}
