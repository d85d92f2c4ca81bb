package lab

import (
	"net/netip"

	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/enrol"
)

// A BootFailure is a simulated reason why a kOps worker that boots with addresses cannot join.
type Flaw string

// The boot failures.
const (
	Sound            Flaw = ""
	DeadServer       Flaw = "its address of kops-controller is not in use"
	ClosedPort       Flaw = "the port of kops-controller is closed"
	WrongCertificate Flaw = "it rejects the certificate of kops-controller"
	DeadAPI          Flaw = "api.internal resolves to an address without an API server"
)

// userData is what a kOps worker with addresses boots with.
type userData struct {
	server     netip.AddrPort // has its configuration
	serverName string         // in that server's certificate
	api        netip.Addr     // for its hosts block
}

func (l *Lab) userData(flaw Flaw) userData {
	layout := l.Layout()
	balancer, nobody := layout.LoadBalancer, layout.witness().Next()
	u := userData{netip.AddrPortFrom(balancer, config.DiscoveryPort), enrol.ServerName(l.cfg.Cluster.Name), balancer}
	switch flaw {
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
