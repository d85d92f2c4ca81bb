package loadbalancer

import (
	"net"

	"github.com/muster-dev/muster/internal/migrate/tool/dnsttl"
)

// The real resolver has to find name servers, or the TTL of every name outside the account would be unknown.
var _ dnsttl.Resolver = net.DefaultResolver
