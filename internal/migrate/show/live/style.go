package live

import (
	"os"
	"strings"
)

// A style is the control sequence that gives text a color or a weight.
type style string

const (
	plain   style = ""
	bold    style = "\x1b[1m"
	faint   style = "\x1b[2m"
	red     style = "\x1b[31m"
	green   style = "\x1b[32m"
	yellow  style = "\x1b[33m"
	noStyle       = "\x1b[0m"
)

// wantsColor reports whether the operator allows styles; see https://no-color.org.
func wantsColor() bool { return os.Getenv("NO_COLOR") == "" }

// A span is text in one style.
type span struct {
	text  string
	style style
}

// A row is one line of the terminal.
type row []span

func (r row) String() string {
	var b strings.Builder
	for _, s := range r {
		b.WriteString(s.text)
	}
	return b.String()
}

// withStyles returns the row with its control sequences. Its text must have none of its own.
func (r row) withStyles() string {
	var b strings.Builder
	for _, s := range r {
		if s.style == plain {
			b.WriteString(s.text)
		} else {
			b.WriteString(string(s.style) + s.text + noStyle)
		}
	}
	return b.String()
}
