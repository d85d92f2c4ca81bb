package console

import "unicode/utf8"

// eraseLine moves the cursor to the start of its line, and erases that line.
const eraseLine = "\r\x1b[K"

// A status is the last line of a [Terminal], which has no line break and gives way to all other text.
type status struct {
	line  string // empty if there is none
	drawn string // what the screen has of it
	// waits is set while other text, such as a question, has left its line open.
	waits bool
}

// showStatus replaces the status. If it does not fit into one row, text is cut and end is kept.
func (t *Terminal) showStatus(text, end string) {
	t.mu.Lock()
	defer t.mu.Unlock()

	// A line that fills the last column would wrap on some terminals.
	room := columnsOf(t.file) - 1 - len(end)
	if runes := []rune(text); len(runes) > room {
		text = string(runes[:max(room, 0)])
	}

	t.status.line = text + end
	t.drawStatus()
}

// drawStatus brings the screen up to date. It erases only if the line gets shorter, since a credential helper may have printed its own
// prompt after that line.
func (t *Terminal) drawStatus() {
	s := &t.status
	if s.waits || s.line == s.drawn {
		return
	}

	start := "\r"
	if utf8.RuneCountInString(s.line) < utf8.RuneCountInString(s.drawn) {
		start = eraseLine
	}
	_, _ = t.file.WriteString(start + s.line) // the next message reports a terminal that is gone
	s.drawn = s.line
}

// writeAboveStatus writes text in place of the status, which follows once the text has ended its line.
func (t *Terminal) writeAboveStatus(text []byte) error {
	if len(text) == 0 {
		return nil
	}

	if t.status.drawn != "" {
		text = append([]byte(eraseLine), text...)
	}
	_, err := t.file.Write(text)

	t.status.drawn = ""
	t.status.waits = t.status.line != "" && text[len(text)-1] != '\n'
	t.drawStatus()
	return err
}
