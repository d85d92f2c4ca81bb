package live

import (
	"bytes"
	"fmt"
	"io"
	"sync"
)

const (
	// behindAt is the backlog, in bytes, from which a [View] stops redrawing.
	behindAt = 32 << 10
	// maxBacklog is the backlog, in bytes, from which further output is dropped.
	maxBacklog = 4 << 20
)

// A Spool is a writer that never waits, so that a run goes on while its terminal takes no output, as after Ctrl-S. It passes each
// write on in one piece, and is safe for concurrent use.
type Spool struct {
	out     io.Writer
	writing sync.WaitGroup

	mu      sync.Mutex // guards the fields below
	queue   [][]byte
	backlog int // bytes that out has yet to take
	dropped int
}

// NewSpool returns a spool in front of out. The caller calls [Spool.Flush].
func NewSpool(out io.Writer) *Spool { return &Spool{out: out} }

func (s *Spool) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case len(p) == 0:
	case s.backlog > maxBacklog:
		s.dropped += len(p)
	default:
		if s.backlog == 0 {
			s.writing.Go(s.drain)
		}
		s.queue, s.backlog = append(s.queue, bytes.Clone(p)), s.backlog+len(p)
	}
	return len(p), nil
}

// drain writes until there is no backlog.
func (s *Spool) drain() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.backlog > 0 {
		next := s.queue[0]
		s.queue = s.queue[1:]
		s.mu.Unlock()
		_, _ = s.out.Write(next) // nothing to do for a terminal that is gone
		s.mu.Lock()
		s.backlog -= len(next)
	}
}

// Flush waits until the output has taken everything. It must not be called concurrently with Write.
func (s *Spool) Flush() {
	s.writing.Wait()
	if s.dropped > 0 {
		fmt.Fprintf(s.out, "%d bytes of progress were not shown, because the output was blocked. The journal is complete.\n", s.dropped)
		s.dropped = 0
	}
}

// Fd returns the descriptor of the output, or an invalid one if it has none.
func (s *Spool) Fd() uintptr {
	if f, ok := s.out.(descriptor); ok {
		return f.Fd()
	}
	return ^uintptr(0)
}

func (s *Spool) isBehind() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.backlog > behindAt
}
