package live

import (
	"io"
	"strings"
	"testing"
	"testing/synctest"
)

// If an event waited for the pipe, which nobody reads at first, synctest would report a deadlock.
func TestNoEventWaitsForAnOutputThatIsBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, blocked := io.Pipe()
		out := NewSpool(blocked)
		view := New(Config{Out: out})
		view.Note("first")
		for range 2 * maxBacklog / 4096 {
			view.Note(strings.Repeat("x", 4096))
		}
		go func() {
			out.Flush()
			blocked.Close()
		}()
		shown, _ := io.ReadAll(reader)
		if text := strings.TrimSpace(string(shown)); !strings.HasPrefix(text, "first\n") || !strings.HasSuffix(text, "The journal is complete.") || len(text) > maxBacklog+10000 {
			t.Errorf("the output has %d bytes, from %.20q to %q", len(text), text, text[max(0, len(text)-80):])
		}
	})
}
