// Package socket opens the balancer's connections to servers and sets their TCP options, for both of its data paths.
// On Linux it also keeps the last descriptors of the process away from clients.
package socket

import "time"

// TuneAfter is how old a connection is when its keep-alive and user timeout are set: one
// that is over sooner is spared the four system calls.
const TuneAfter = 500 * time.Millisecond

// userTimeout is how long a server may leave data or keep-alive probes unacknowledged, or data unread, before the
// kernel breaks the connection. It is the last resort: while another server works, the balancer drops a dead one much
// earlier, and while none does, connections survive an outage of this node's network for this long.
const userTimeout = 15 * time.Second

// keepAliveInterval is the time between keep-alive probes. A rebooted machine answers the first with a reset. Several
// fit into userTimeout, or the loss of one would break the connection.
const keepAliveInterval = 2 * time.Second

// AcceptBackoff returns how long to wait after a failure to accept, such as for lack of descriptors or memory. last is
// the wait before, or 0 after a success.
func AcceptBackoff(last time.Duration) time.Duration {
	return min(max(2*last, 5*time.Millisecond), time.Second)
}
