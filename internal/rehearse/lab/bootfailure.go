package lab

import (
	"net/netip"

	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/enrol"
)

// A BootFailure is a simulated reason why a kOps worker that boots with addresses cannot join.
type BootFailure string

// The boot failures.
const (
	NoBootFailure    BootFailure = ""
	DeadServer       BootFailure = "its address of kops-controller is not in use"
	ClosedPort       BootFailure = "the port of kops-controller is closed"
	WrongCertificate BootFailure = "it rejects the certificate of kops-controller"
	DeadAPI          BootFailure = "api.internal resolves to an address without an API server"
)

// userData is what a kOps worker with addresses boots with.
type userData struct {
	server     netip.AddrPort // has its configuration
	serverName string         // in that server's certificate
	api        netip.Addr     // for its hosts block
}

// userData returns the addresses and TLS name that a simulated kOps worker boots with, made wrong to cause bootFailure.
func (l *Lab) userData(bootFailure BootFailure) userData {
	layout := l.Layout()
	balancer, nobody := layout.LoadBalancer, layout.referenceAddr().Next()
	u := userData{netip.AddrPortFrom(balancer, config.DiscoveryPort), enrol.ServerName(l.cfg.Cluster.Name), balancer}
	switch bootFailure {
	case DeadServer:
		u.server = netip.AddrPortFrom(nobody, config.DiscoveryPort)
	case ClosedPort:
		u.server = netip.AddrPortFrom(balancer, config.DiscoveryPort+10)
	case WrongCertificate:
		u.serverName = "another.invalid"
	case DeadAPI:
		u.api = nobody
	}
	return u
}
