// Package packaging has the files for installing Muster. Binaries link only the files that they install themselves.
package packaging

import _ "embed"

// ProtokubeDropIn is what puts muster-peer, at /usr/bin, into the place of kOps's protokube.
//
//go:embed systemd/protokube.service.d/muster.conf
var ProtokubeDropIn string

// TakeoverUnit is the unit that runs muster-peer takeover at boot, as the packages have it.
//
//go:embed systemd/muster-protokube.service
var TakeoverUnit string

// AgentUnit is muster-agent's systemd unit as the packages have it.
//
//go:embed systemd/muster-agent.service
var AgentUnit string
