package console

import (
	"errors"
	"io"
	"sync"
	"syscall"
)

// Output is a command's standard output. It records the first failed write, so that a command whose output is lost
// fails even if it ignores the errors of printing. It is safe for concurrent use if W is.
type Output struct {
	W io.Writer

	folding *Terminal // behind W, after Fold

	mu  sync.Mutex // guards err
	err error      // the first that a write returned
}

// Write implements [io.Writer]. A reader that went away, such as head, is no error:
// what a command does is not cut short for that.
func (o *Output) Write(p []byte) (int, error) {
	n, err := o.writeAndKeepFirstError(p)
	if errors.Is(err, syscall.EPIPE) {
		return len(p), nil
	}
	return n, err
}

func (o *Output) writeAndKeepFirstError(p []byte) (int, error) {
	n, err := o.W.Write(p)
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err == nil {
		o.err = err
	}
	return n, err
}

// Failed returns the first error of a write; nil if there was none. left reports
// whether the reader went away.
func (o *Output) Failed() (why error, left bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.err, errors.Is(o.err, syscall.EPIPE)
}

// streamingOutput is the output of a command that runs until it is stopped. A closed pipe is an error, which ends the
// command.
type streamingOutput struct{ *Output }

func (w streamingOutput) Write(p []byte) (int, error) { return w.writeAndKeepFirstError(p) }

// Streaming returns streams for a command that runs for as long as its output is read.
func (s Streams) Streaming() Streams {
	if o, ok := s.Out.(*Output); ok {
		s.Out = streamingOutput{o}
	}
	return s
}
