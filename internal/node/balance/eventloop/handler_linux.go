package eventloop

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"syscall"
	"time"

	"github.com/muster-dev/muster/internal/node/balance/stream"
)

// Config configures the loops. All fields but Kernel are required.
type Config struct {
	HelloTimeout   time.Duration // after which a client without a whole TLS hello is handed off
	StaggerDelay   time.Duration // after which a client whose server has not answered is handed off
	RetryPause     time.Duration // between two calls of Handler.Pick for a client that has to wait
	ConnectTimeout time.Duration // after which a client that still has to wait is reset
	Epoch          time.Time     // the zero of the times in stream.Traffic
	Logger         *slog.Logger
	Kernel         Kernel // nil but in tests
}

// Listener is a listening socket, such as a *net.TCPListener.
type Listener interface {
	syscall.Conn
	Addr() net.Addr
}

// Server is a handler's record of a server. A loop passes it back as it got it from Pick.
type Server interface{ Addr() netip.AddrPort }

// Handler is the balancer as loops see it. Several loops call it at once, each on its own goroutine, so no method may
// block.
type Handler interface {
	// Pick returns the server to dial for a client; exactly one of Join, AbandonDial and Search follows. Without a server,
	// the client waits in the loop if wait is set, and goes to Search otherwise.
	Pick(now time.Time) (s Server, wait bool)
	// InOutage reports whether clients have to go on waiting. When that ends, the handler calls [Loop.Wake].
	InOutage() bool
	// AbandonDial reports that the client went away while its server was dialled.
	AbandonDial(Server)
	// Join reports that the server has answered the hello. If it returns true, Release or Relay follows; otherwise the
	// client goes to Search without a Dial.
	Join(s Server, link stream.Link, dialBegan time.Time) bool
	// Closing reports whether a link that was just joined has to be closed at once.
	Closing() bool
	// Release reports that a link is about to be closed.
	Release(Server, stream.Link)

	// Search takes over a client that has no server yet. dial is nil unless one was dialled.
	Search(client net.Conn, opening stream.Opening, dial *Dial)
	// Relay takes over the connections of a link, and returns the link that replaces it.
	Relay(s Server, link stream.Link, conns Joined) stream.Link

	CountAccepted()
	CountFailed()                    // a client was reset without a server
	CountIn(s Server, bytes uint64)  // sent to the server
	CountOut(s Server, bytes uint64) // sent to the client
}

// Dial is a dial that a loop began and that did not end in a usable answer in time.
type Dial struct {
	Server Server
	Began  time.Time
	// Finish waits for the connection, or returns why there is none. It must be called exactly once.
	Finish    func(ctx context.Context, deadline time.Time) (net.Conn, error)
	HelloSent bool
	Alert     []byte // the TLS alert with which the server answered, if it did
}

// Joined is the two connections of a link, with the data that was read from one and not yet sent to the other.
type Joined struct {
	Client, Server     net.Conn
	ToClient, ToServer []byte
}
