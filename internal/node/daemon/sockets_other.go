//go:build !unix

package daemon

import "net"

func inheritedListeners() []net.Listener { return nil }

func storeListeners([]net.Listener) error { return nil }
