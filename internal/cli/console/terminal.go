package console

import (
	"bytes"
	"io"
	"os"
	"sync"

	"golang.org/x/term"

	"github.com/muster-dev/muster/internal/humanize"
)

// Terminal writes to a terminal, and wraps the lines that the terminal would break inside a word. Text that moves the
// cursor is passed unchanged. It is safe for concurrent use.
type Terminal struct {
	file         *os.File
	lineBuffered bool

	mu     sync.Mutex // guards the fields below
	rest   []byte     // a line without its end
	status status
}

// Messages returns the writer for standard error. It sanitizes the text, and shows each write at once, as a question
// needs. It folds only if w is a terminal, so that a line in a file can be searched for.
func Messages(w io.Writer) io.Writer {
	if f, ok := w.(*os.File); ok && columnsOf(f) > 0 {
		w = &Terminal{file: f}
	}
	return &humanize.Sanitizer{W: w}
}

// Redrawing returns a writer that passes control characters if w, from [Messages], is a terminal, and otherwise w. It is for
// progress lines, whose writer must remove control characters from foreign text itself.
func Redrawing(w io.Writer) io.Writer {
	if e, ok := w.(*humanize.Sanitizer); ok && IsTerminal(w) {
		return e.W
	}
	return w
}

// Verbatim strips the sanitizing and line wrapping that [Messages] adds to a writer. It returns any other w as is.
func Verbatim(w io.Writer) io.Writer {
	switch w := w.(type) {
	case *humanize.Sanitizer:
		return Verbatim(w.W)
	case *Terminal:
		return w.file
	}
	return w
}

// Fold enables line wrapping if the output goes to a terminal. Tables are written cell by cell, so a line is shown only
// when it ends, or by [Output.Flush].
func (o *Output) Fold() {
	if f, ok := o.W.(*os.File); ok && columnsOf(f) > 0 {
		o.folding = &Terminal{file: f, lineBuffered: true}
		o.W = o.folding
	}
}

// Sanitize enables sanitizing of the output. Call it after [Output.Fold], so that lines are wrapped as they are shown.
func (o *Output) Sanitize() { o.W = &humanize.Sanitizer{W: o.W} }

// EscapeOnTerminal enables escaping of control characters if the output goes to a terminal.
func (o *Output) EscapeOnTerminal() {
	if f, ok := o.W.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		o.W = &humanize.Sanitizer{W: f, KeepCredentials: true}
	}
}

// Flush ends a buffered, incomplete line. It must not be called concurrently with Write.
func (o *Output) Flush() {
	if o.folding != nil && len(o.folding.rest) > 0 {
		_, _ = o.writeAndKeepFirstError([]byte("\n")) // which remembers a failure
	}
}

// Fd returns the terminal's descriptor, for those who ask it for its size.
func (t *Terminal) Fd() uintptr { return t.file.Fd() }

func (t *Terminal) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.rest = append(t.rest, p...)
	end := len(t.rest)
	if t.lineBuffered {
		end = bytes.LastIndexByte(t.rest, '\n') + 1
	}
	text := t.rest[:end]
	t.rest = t.rest[end:]
	if !bytes.ContainsAny(text, "\r\x1b") {
		text = []byte(fitToWidth(string(text), max(columnsOf(t.file), minPageWidth)))
	}
	if err := t.writeAboveStatus(text); err != nil {
		return 0, err
	}
	return len(p), nil
}
