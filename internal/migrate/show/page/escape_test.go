package page

import "testing"

func TestTextCanNeitherMoveTheCursorNorReverseALine(t *testing.T) {
	if got := string(Fragment(func(p *Page) { p.Put("<td>%s</td>", "a\x1b[2J\u202eb") })); got != `<td>a\u001b[2J\u202eb</td>` {
		t.Errorf("got %q", got)
	}
}
