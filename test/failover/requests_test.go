package failover

import (
	"bufio"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// longRequests is how many clients always wait for an answer that takes longTime.
	longRequests = 30
	longTime     = 6 * time.Second
	longLine     = "long\n"
)

// answers are what comes over a connection.
type answers struct {
	*bufio.Reader
	from string // the life of the server
}

// A request is one on a lasting connection that has had no answer.
type request struct {
	server string    // its life
	ended  time.Time // with its connection; zero while the client waits
}

// ask makes a request on a lasting connection, and remembers it unless it is answered.
func (c *clients) ask(conn *tls.Conn, in *answers, line string, wait time.Duration) error {
	r := &request{server: in.from}
	c.mu.Lock()
	c.unanswered[r] = struct{}{}
	c.mu.Unlock()
	err := echo(conn, in, line, wait)
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.ended = time.Now(); err == nil {
		delete(c.unanswered, r)
	}
	return err
}

// tally counts the requests that were cut while their server lived, and those that were lost with it, whether their
// clients know by now or still wait. Called with mu held.
func (c *clients) tally(s since) (cut, lost int) {
	for r := range c.unanswered {
		switch waits := r.ended.IsZero(); {
		case slices.Contains(s.Dead, r.server) && (waits || !r.ended.Before(s.Died)):
			lost++
		case !waits && !r.ended.Before(s.Begun):
			cut++
		}
	}
	return cut, lost
}

// askLong makes one request after the other, on one connection for as long as that lasts.
func (c *clients) askLong() {
	for {
		conn, in, err := c.connect(time.Now().Add(newTimeout))
		if err != nil {
			time.Sleep(redialDelay)
			continue
		}
		// Or the balancer would count it for seconds after this process was killed, and spread the next one's unevenly.
		conn.NetConn().(*net.TCPConn).SetLinger(0)
		for err == nil && !ended(conn) {
			err = c.ask(conn, in, longLine, longTime+pingTimeout)
		}
		conn.Close()
	}
}

// ended reports whether the other side has ended a connection on which nothing is expected, as an HTTP client notices
// before it uses one again.
func ended(conn *tls.Conn) bool {
	raw, err := conn.NetConn().(syscall.Conn).SyscallConn()
	if err != nil {
		return true
	}
	_ = raw.Control(func(fd uintptr) {
		_, _, err = unix.Recvfrom(int(fd), make([]byte, 1), unix.MSG_PEEK|unix.MSG_DONTWAIT)
	})
	return !errors.Is(err, unix.EAGAIN) // data would be a farewell
}

// connected records the result of an attempt to connect, for which a client waits as for an answer.
func (c *clients) connected(i int, began time.Time, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := &c.states[i]; (err != nil || time.Since(began) > slowPing) && s.failingSince.IsZero() {
		s.failingSince = began
	}
}
