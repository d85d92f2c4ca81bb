//go:build !linux

package sockdiag

import (
	"errors"
	"net/netip"
)

// List would return the connections to an address. It needs Linux, and returns errors.ErrUnsupported here.
func List(netip.AddrPort) ([]Conn, error) { return nil, errors.ErrUnsupported }

// Abort would abort a TCP connection. It needs Linux, and returns errors.ErrUnsupported here.
func Abort(Conn) error { return errors.ErrUnsupported }

// Check returns errors.ErrUnsupported: aborting the connections of other processes needs Linux.
func Check() error { return errors.ErrUnsupported }
