// Package stream has what the balancer's two data paths, the event loop and the goroutines, share about a connection:
// how it begins ([Opening]), when each side last sent data ([Traffic]), and how it is closed from outside ([Link]). It
// does no I/O and decrypts nothing.
package stream

// BufferSize is how much is read at once. A read that fills it counts as bulk data.
const BufferSize = 32 << 10

// Link is a client that is joined to a server, on either data path. Any goroutine may call its methods.
type Link interface {
	// End closes both sides. It may be called more than once.
	End()
	// EndIfIdle is End, unless either side has sent data since Traffic.LastActivity had this value.
	EndIfIdle(spoken int64)
	// ResetRetransmitBackoff makes the kernel retransmit unacknowledged data soon, where it can. The caller must make
	// sure that the link is not released meanwhile.
	ResetRetransmitBackoff()
	Traffic() *Traffic
}
