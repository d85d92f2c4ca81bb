package health

import (
	"time"

	"github.com/muster-dev/muster/internal/node/endpoint"
)

// outcomeKind is what a single probe showed.
type outcomeKind uint8

const (
	answered     outcomeKind = iota // it works
	notReady                        // it responded with a status of 500 or above
	wrongServer                     // something else responded: wrong certificate or unknown path
	silent                          // no response: refused, broken or timed out
	localFailure                    // this node had no descriptor or memory for the probe: no verdict
)

// outcome is the result of one probe.
type outcome struct {
	kind        outcomeKind
	reason      string
	kept        bool // over a connection that had worked before
	timedOut    bool // silent because nothing came back, or because there is no route
	noConn      bool // timedOut before the connection was established
	unreachable bool // timedOut, and not even the machine's kernel answered
}

// step is what to do next after a probe.
type step uint8

const (
	stepPublish   step = iota // publish the verdict and wait for the next check
	stepRetry                 // probe again shortly
	stepReconnect             // probe again at once, over a new connection
)

// healthTracker turns the outcomes of one server's probes into its health. It has no
// clock and does no I/O. Two rules are not obvious:
//
// A kept connection can show that a server is up but never that it is down. Servers close idle connections, and
// behind a load balancer a kept connection stays with one machine although a new one would reach another.
//
// The probes before the deciding one have a shorter timeout, so that a server that vanished is detected in less than
// two timeouts. The deciding one always has the full timeout.
type healthTracker struct {
	fall int

	health endpoint.Health
	reason string
	fails  int // silent in a row
}

// observe updates the health with the outcome of a probe and returns what to do next.
func (j *healthTracker) observe(o outcome) step {
	if o.kind == answered {
		j.fails = 0
		j.health, j.reason = endpoint.Up, o.reason
		return stepPublish
	}

	switch {
	case o.kept && (!o.timedOut || j.fails+1 >= j.fall):
		return stepReconnect
	case o.kind == notReady:
		j.fails = 0
		j.health, j.reason = endpoint.Draining, o.reason
		return stepPublish
	case o.kind == wrongServer:
		j.fails = 0
		j.health, j.reason = endpoint.Down, o.reason
		return stepPublish
	}

	j.fails++
	if j.health == endpoint.Down || j.fails >= j.fall {
		j.health, j.reason = endpoint.Down, o.reason
		return stepPublish
	}
	return stepRetry
}

// probeTimeout returns how long the next probe may take.
func (j *healthTracker) probeTimeout(kept bool, timeout time.Duration) time.Duration {
	deciding := !kept && (j.health == endpoint.Down || j.fails+1 >= j.fall)
	if deciding {
		return timeout
	}
	return timeout * 2 / 5
}
