package protokube

import "sync/atomic"

// A lastError is the current error of a recurring operation; the zero value is none. Safe for concurrent use.
type lastError struct{ text atomic.Pointer[string] }

// set stores err, which may be nil, and reports whether that is a change.
func (f *lastError) set(err error) (changed bool) {
	if err == nil {
		return f.text.Swap(nil) != nil
	}
	text := err.Error()
	was := f.text.Swap(&text)
	return was == nil || *was != text
}

// problem returns the error as a status line that begins with what, or "" if there is none.
func (f *lastError) problem(what string) string {
	text := f.text.Load()
	if text == nil {
		return ""
	}
	return what + ": " + *text
}
