//go:build !linux

package confine

// ReadOnly returns ErrUnavailable.
func ReadOnly(string, ...string) error { return ErrUnavailable }

// DisablePtrace does nothing.
func DisablePtrace() error { return nil }
