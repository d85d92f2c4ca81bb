package ptytest

import (
	"regexp"
	"slices"
	"strings"
)

// A Frame is what a terminal shows at one moment, row by row.
type Frame [][]Cell

func (f Frame) String() string {
	lines := make([]string, len(f))
	for i, row := range f {
		lines[i] = textOf(row)
	}
	return strings.Join(lines, "\n")
}

// FirstFrame returns the first frame so far that matches a pattern, and that the command has redrawn afterwards. It finds what was
// shown too briefly for [Session.Expect].
func (s *Session) FirstFrame(pattern string) Frame {
	s.t.Helper()
	s.mu.Lock()
	recorded := s.recorded
	s.mu.Unlock()
	re := regexp.MustCompile(pattern)
	var replay screen
	var found Frame
	replay.beforeUp = func() {
		isComplete := replay.row >= len(replay.rows)-1 // the cursor has not begun to move up
		if visible := Frame(replay.rows[max(len(replay.rows)-Rows, 0):]); found == nil && isComplete && re.MatchString(visible.String()) {
			for _, row := range visible {
				found = append(found, slices.Clone(row))
			}
		}
	}
	if replay.write(recorded); found == nil {
		s.t.Fatalf("no frame matches %q:\n%s", pattern, s)
	}
	return found
}
