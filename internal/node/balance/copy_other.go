//go:build !linux

package balance

import "net"

func newReader(src net.Conn) func() ([]byte, error) { return bufferedReader(src) }

// splicer is a stub: splice(2) exists only on Linux.
type splicer struct{}

func newSplicer(dst, src net.Conn) *splicer { return nil }

func (*splicer) copyBulk(meter) (failed net.Conn) { return nil }

func (*splicer) close() {}
