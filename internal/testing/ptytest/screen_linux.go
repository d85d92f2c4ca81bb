package ptytest

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// screen is the text of a terminal that never scrolls and never wraps. It knows the control sequences of ECMA-48 that redraw
// lines or select a style, and ignores the others.
type screen struct {
	rows        [][]Cell
	row, column int
	style       string
	marksPastes bool   // xterm's bracketed paste mode is on
	beforeUp    func() // if set, is called before the cursor moves up to redraw
	rest        []byte // an incomplete character or control sequence
}

// A Cell is a character on the screen.
type Cell struct {
	Rune rune
	// Style has the parameters of the last SGR sequence before it, such as "1;32"; empty for the default style.
	Style string
}

var controlSequence = regexp.MustCompile(`^\x1b\[[0-9;?]*[A-Za-z]`)

func (s *screen) write(p []byte) {
	for s.rest = append(s.rest, p...); len(s.rest) > 0 && utf8.FullRune(s.rest); {
		r, size := utf8.DecodeRune(s.rest)
		for len(s.rows) <= s.row {
			s.rows = append(s.rows, nil)
		}
		switch r {
		case '\x1b':
			sequence := controlSequence.Find(s.rest)
			if size = len(sequence); size == 0 {
				return
			}
			s.control(string(sequence[2:size-1]), sequence[size-1])
		case '\r':
			s.column = 0
		case '\n':
			s.row++
		default:
			s.put(r)
		}
		s.rest = s.rest[size:]
	}
}

func (s *screen) control(parameters string, final byte) {
	switch final {
	case 'm':
		s.style = strings.TrimPrefix(parameters, "0")
	case 'h', 'l': // set or reset a mode
		if parameters == "?2004" {
			s.marksPastes = final == 'h'
		}
	case 'A': // cursor up
		if s.beforeUp != nil {
			s.beforeUp()
		}
		s.row = max(s.row-1, 0)
	case 'J': // erase below
		s.rows = s.rows[:s.row+1]
		fallthrough
	case 'K': // erase to the end of the line
		s.rows[s.row] = s.rows[s.row][:min(s.column, len(s.rows[s.row]))]
	}
}

func (s *screen) put(r rune) {
	for len(s.rows[s.row]) <= s.column {
		s.rows[s.row] = append(s.rows[s.row], Cell{Rune: ' '})
	}
	s.rows[s.row][s.column] = Cell{r, s.style}
	s.column++
}

// text returns the rows down to the cursor's, without trailing spaces.
func (s *screen) text() []string {
	lines := make([]string, max(len(s.rows), s.row+1))
	for i, row := range s.rows {
		lines[i] = textOf(row)
	}
	return lines
}

func textOf(row []Cell) string {
	var text strings.Builder
	for _, c := range row {
		text.WriteRune(c.Rune)
	}
	return strings.TrimRight(text.String(), " ")
}
