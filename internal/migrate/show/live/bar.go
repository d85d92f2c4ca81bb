package live

import (
	"fmt"
	"strings"
)

// Bar shows the progress of a download on a terminal. Elsewhere it shows nothing.
type Bar struct {
	Screen
	// Label says what is downloaded.
	Label string

	shown string
}

// Show draws how many bytes are done. total is negative if it is unknown.
func (b *Bar) Show(done, total int64) {
	const cells, mebibyte = 20, 1 << 20
	line := fmt.Sprintf("%s  %d MiB", b.Label, done/mebibyte)
	if total > 0 {
		full := int(min(done, total) * cells / total)
		line = fmt.Sprintf("%s  [%s%s]  %d of %d MiB", b.Label, strings.Repeat("#", full), strings.Repeat(" ", cells-full), done/mebibyte, total/mebibyte)
	}
	if line != b.shown && CanRedraw(b.Out) {
		b.shown = line
		b.Draw([]string{line})
	}
}

// Clear erases the bar, if one was drawn.
func (b *Bar) Clear() {
	if b.shown != "" {
		b.shown = ""
		b.Screen.Clear()
	}
}
