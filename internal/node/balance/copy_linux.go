package balance

import (
	"errors"
	"io"
	"net"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/muster-dev/muster/internal/node/balance/eventloop"
	"github.com/muster-dev/muster/internal/node/balance/socket"
	"github.com/muster-dev/muster/internal/node/balance/stream"
)

// newReader returns a function that reads from src. It takes a buffer only when data is available, so idle connections,
// the majority, use no memory.
func newReader(src net.Conn) func() ([]byte, error) {
	conn, ok := src.(syscall.Conn)
	if !ok {
		return bufferedReader(src)
	}
	raw, err := conn.SyscallConn()
	if err != nil {
		return bufferedReader(src)
	}
	var buf []byte
	var n int
	var failed error
	read := func(fd uintptr) bool {
		buf = getBuffer()
		n, failed = eventloop.Read(int(fd), buf)
		if errors.Is(failed, unix.EAGAIN) {
			putBuffer(buf)
			return false
		}
		return true
	}
	return func() ([]byte, error) {
		if err := raw.Read(read); err != nil {
			return nil, err
		}
		if n <= 0 {
			putBuffer(buf)
			if failed == nil {
				failed = io.EOF
			}
			return nil, failed
		}
		return buf[:n], nil
	}
}

// splicer copies bulk data from one connection to another inside the kernel (splice(2)), through a pipe that it creates
// on first use.
type splicer struct {
	dst, src          net.Conn
	to, from          syscall.RawConn
	readEnd, writeEnd int // of the pipe; 0 before there is one
}

// newSplicer returns a splice(2) copier from src to dst, or nil for connections without a file descriptor.
func newSplicer(dst, src net.Conn) *splicer {
	d, ok := dst.(syscall.Conn)
	s, also := src.(syscall.Conn)
	if !ok || !also {
		return nil
	}
	to, err := d.SyscallConn()
	if err != nil {
		return nil
	}
	from, err := s.SyscallConn()
	if err != nil {
		return nil
	}
	return &splicer{dst: dst, src: src, to: to, from: from}
}

// spliceSize is the number of bytes requested in one splice call.
const spliceSize = 1 << 20

// copyBulk splices from src for as long as data arrives in bulk, and returns which side failed. EOF is not a failure;
// the next read sees it.
func (s *splicer) copyBulk(m meter) (failed net.Conn) {
	if s == nil || !s.ensurePipe() {
		return nil
	}
	for {
		n, err := s.splice(s.from.Read, func(fd int) (int64, error) {
			return unix.Splice(fd, nil, s.writeEnd, nil, spliceSize, unix.SPLICE_F_NONBLOCK|unix.SPLICE_F_MOVE)
		})
		if errors.Is(err, unix.EINVAL) {
			return nil // splice does not support these connections; nothing was copied
		}
		if err != nil {
			return s.src
		}
		if n > 0 {
			m.onReceive()
		}
		for left := n; left > 0; {
			moved, err := s.splice(s.to.Write, func(fd int) (int64, error) {
				return unix.Splice(s.readEnd, nil, fd, nil, int(left), unix.SPLICE_F_NONBLOCK|unix.SPLICE_F_MOVE)
			})
			if err != nil {
				return s.dst
			}
			left -= moved
		}
		m.onForward(uint64(n))
		if n < stream.BufferSize {
			// No longer bulk: a read and a write are cheaper than two splices.
			return nil
		}
	}
}

// splice runs the splice(2) call once, and uses wait, a RawConn's Read or Write, to repeat it while it would block.
func (s *splicer) splice(wait func(func(fd uintptr) bool) error, once func(fd int) (int64, error)) (n int64, err error) {
	waited := wait(func(fd uintptr) bool {
		n, err = once(int(fd))
		for errors.Is(err, unix.EINTR) {
			n, err = once(int(fd))
		}
		return !errors.Is(err, unix.EAGAIN)
	})
	if waited != nil {
		return 0, waited
	}
	return n, err
}

func (s *splicer) ensurePipe() (hasPipe bool) {
	if s.writeEnd != 0 {
		return true
	}
	var ends [2]int
	if unix.Pipe2(ends[:], unix.O_CLOEXEC|unix.O_NONBLOCK) != nil {
		return false
	}
	s.readEnd, s.writeEnd = ends[0], ends[1]
	if socket.IsScarce(s.writeEnd) {
		s.close()
		return false
	}
	// A larger pipe needs fewer calls, and an ordinary one works as well.
	_, _ = unix.FcntlInt(uintptr(s.writeEnd), unix.F_SETPIPE_SZ, spliceSize)
	return true
}

func (s *splicer) close() {
	if s != nil && s.writeEnd != 0 {
		_ = unix.Close(s.readEnd)
		_ = unix.Close(s.writeEnd)
		s.readEnd, s.writeEnd = 0, 0
	}
}
