package live

import (
	"io"
	"strings"

	"github.com/muster-dev/muster/internal/humanize/columns"
	"github.com/muster-dev/muster/internal/lists"
)

// Screen redraws lines at the bottom of a terminal, below permanent ones. The zero value with Out set is ready to
// use. It is not safe for concurrent use.
type Screen struct {
	// Out is the terminal. Required; see [CanRedraw].
	Out io.Writer

	size       func() (columns, rows int) // for tests; nil asks the terminal
	color      bool                       // styles are shown
	drawn      []string
	drawnWidth int // the width at which they were drawn
}

// descriptor is a file, or a writer in front of one.
type descriptor interface{ Fd() uintptr }

// Size of terminals that do not report it.
const (
	fallbackColumns = 80
	fallbackRows    = 24
)

// UsableSize returns how many characters fit on a line, and how many lines can be redrawn. The last column stays empty,
// because terminals differ in what happens after it, and so does the last row, for the cursor.
func (s *Screen) UsableSize() (width, height int) {
	columns, rows := 0, 0
	if s.size != nil {
		columns, rows = s.size()
	} else if f, ok := s.Out.(descriptor); ok {
		columns, rows = sizeOf(f)
	}
	if columns <= 0 {
		columns = fallbackColumns
	}
	if rows <= 0 {
		rows = fallbackRows
	}
	return columns - 1, rows - 1
}

// Control sequences of every terminal that can redraw.
const (
	eraseLineEnd = "\x1b[K"
	eraseBelow   = "\x1b[J"
	cursorUp     = "\x1b[A"
	hideCursor   = "\x1b[?25l"
	showCursor   = "\x1b[?25h"
)

// moveToTop moves to the start of the first drawn line. A terminal that became narrower has wrapped the lines.
func (s *Screen) moveToTop(b *strings.Builder) {
	width, _ := s.UsableSize()
	rows := 0
	for _, l := range s.drawn {
		rows += max(1, (columns.Count(l)+width)/(width+1))
	}
	b.WriteString("\r" + strings.Repeat(cursorUp, rows))
}

// Draw replaces the drawn lines, in one write that overwrites unchanged text with itself, so that nothing flickers.
// Lines are truncated to fit, and those without room are left out.
func (s *Screen) Draw(lines []string) {
	s.drawRows(lists.Map(lines, func(line string) row { return row{{text: line}} }))
}

// drawRows is [Screen.Draw] with styles. A row that has to be truncated loses them.
func (s *Screen) drawRows(rows []row) {
	width, height := s.UsableSize()
	rows = rows[:min(len(rows), max(height, 1))]
	lines := lists.Map(rows, func(r row) string { return truncate(r.String(), width) })
	var b strings.Builder
	b.WriteString(hideCursor)
	s.moveToTop(&b)
	if s.drawnWidth != width {
		b.WriteString(eraseBelow)
	}
	for i, l := range lines {
		if s.color && l == rows[i].String() {
			l = rows[i].withStyles()
		}
		b.WriteString(l + eraseLineEnd + "\n")
	}
	b.WriteString(eraseBelow + showCursor)
	s.drawn, s.drawnWidth = lines, width
	_, _ = io.WriteString(s.Out, b.String()) // nothing to do for a terminal that is gone
}

// PrintAbove prints a permanent line where the drawn ones began. They must be drawn again.
func (s *Screen) PrintAbove(line string) { s.printAbove(plain, line) }

func (s *Screen) printAbove(st style, line string) {
	s.Clear()
	if s.color && st != plain {
		_, _ = io.WriteString(s.Out, string(st))
		defer func() { _, _ = io.WriteString(s.Out, noStyle) }()
	}
	_, _ = io.WriteString(s.Out, removeControlCharacters(line)+"\n") // plain text by itself, which Out may fold
}

// Clear removes the drawn lines.
func (s *Screen) Clear() {
	var b strings.Builder
	s.moveToTop(&b)
	b.WriteString(eraseBelow)
	s.drawn = nil
	_, _ = io.WriteString(s.Out, b.String())
}
