//go:build !linux

package confine

// ReadOnly would make a directory read-only to this process, but returns ErrUnavailable: only Linux has Landlock.
func ReadOnly(string, ...string) error { return ErrUnavailable }

// DisablePtrace does nothing on this system; on Linux it keeps other processes from reading this one's memory.
func DisablePtrace() error { return nil }
