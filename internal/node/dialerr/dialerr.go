// Package dialerr classifies what a failed connection shows about the server: often nothing, because the cause is on
// this node. The health checks and the balancer use it.
package dialerr

import (
	"errors"
	"net"
	"slices"
	"syscall"
)

// Meaning is the class of an error.
type Meaning uint8

const (
	// Answer means that something came back: a refusal, a reset, EOF, or invalid data.
	Answer Meaning = iota
	// Silence means that nothing came back, or that there is no route. Only other servers can show whether the server
	// or this node is cut off.
	Silence
	// LocalFailure means that this node could not try, for lack of descriptors or memory.
	LocalFailure
)

var (
	// See connect(2), socket(2) and ip(7) for when Linux returns each.
	localErrnos   = []syscall.Errno{syscall.EMFILE, syscall.ENFILE, syscall.ENOBUFS, syscall.ENOMEM, syscall.EAGAIN}
	silenceErrnos = []syscall.Errno{
		syscall.ENETUNREACH, syscall.EHOSTUNREACH, syscall.ENETDOWN, syscall.EHOSTDOWN, syscall.ETIMEDOUT,
		syscall.EADDRNOTAVAIL, syscall.EPERM, syscall.EACCES, // no local address or port; a local packet filter
	}
)

// Classify reports whether a network error means a reply (such as a refusal), silence, or a lack of local resources.
func Classify(err error) Meaning {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		switch {
		case slices.Contains(localErrnos, errno):
			return LocalFailure
		case slices.Contains(silenceErrnos, errno):
			return Silence
		}
	}
	var timeout net.Error
	if errors.As(err, &timeout) && timeout.Timeout() {
		return Silence
	}
	return Answer
}
