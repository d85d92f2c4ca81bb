package tfbin

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/tool/redact"
)

// Bounds of Terraform's output.
const (
	maxRawLine = 1 << 20  // bytes of a line that are read
	maxMessage = 1600     // bytes of a message
	maxLogged  = 400      // messages logged; the rest is only counted
	maxKept    = 64 << 10 // bytes kept for reporting a failure
)

// message is a line that plan -json and apply -json print.
type message struct {
	Type       string `json:"type"`
	Text       string `json:"@message"`
	Diagnostic struct {
		Severity, Summary, Detail, Address string
	} `json:"diagnostic"`
}

// progressTypes are the messages that are logged. They have addresses and IDs, and no values.
var progressTypes = []string{"apply_start", "apply_progress", "apply_complete", "apply_errored", "state_lock_acquire", "log"}

// traceLine matches what TF_LOG adds, which includes the bodies of requests.
var traceLine = regexp.MustCompile(`^\d{4}-\d\d-\d\dT\S+ \[[A-Z]+\]`)

// output reads what Terraform prints: JSON messages, and text from commands that have none or fail before they begin.
type output struct {
	log func(string)

	partial []byte
	logged  int
	errors  []string // of JSON messages, one line each
	text    []string // the lines that are no JSON messages
	kept    int      // bytes in errors and text
	inTrace bool     // the last line of text was TF_LOG's
}

func (o *output) Write(p []byte) (int, error) {
	for part := range bytes.Lines(p) {
		if len(o.partial) < maxRawLine {
			o.partial = append(o.partial, part...)
		}
		if bytes.HasSuffix(part, []byte("\n")) {
			o.parseBufferedLine()
		}
	}
	return len(p), nil
}

// flush reads a last line that has no end.
func (o *output) flush() {
	o.parseBufferedLine()
	if o.logged > maxLogged {
		o.log(fmt.Sprintf("... and %s of Terraform output", humanize.Count(o.logged-maxLogged, "more line")))
	}
}

func (o *output) parseBufferedLine() {
	line := o.partial
	o.partial = nil
	var m message
	switch {
	case !bytes.HasPrefix(line, []byte("{")):
		o.readText(string(line))
	case json.Unmarshal(line, &m) != nil: // cut off, and may hold anything
	case m.Diagnostic.Severity == "error":
		d := m.Diagnostic
		text := sanitizeLine(strings.Join(slices.DeleteFunc([]string{d.Address, d.Summary, d.Detail}, func(s string) bool { return s == "" }), ": "))
		o.appendBounded(&o.errors, text)
	case slices.Contains(progressTypes, m.Type):
		if o.logged++; o.logged <= maxLogged {
			o.log(sanitizeLine(m.Text))
		}
	}
}

// readText keeps a line of text, unless it is an entry of TF_LOG or continues one.
func (o *output) readText(line string) {
	if o.inTrace = traceLine.MatchString(line) || o.inTrace && strings.HasPrefix(line, " "); !o.inTrace {
		o.appendBounded(&o.text, sanitizeLine(strings.TrimLeft(line, "╷│╵ ")))
	}
}

func (o *output) appendBounded(keptLines *[]string, text string) {
	if text != "" && o.kept < maxKept {
		*keptLines, o.kept = append(*keptLines, text), o.kept+len(text)
	}
}

// sanitizeLine returns a text in one bounded line, with secrets redacted.
func sanitizeLine(text string) string {
	return humanize.Clip(strings.Join(strings.Fields(redact.Text(strings.ToValidUTF8(text, ""))), " "), maxMessage)
}
