package kopsbin

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/tool/redact"
)

// Bounds of kops's output.
const (
	maxLine  = 400       // bytes of a line
	maxLines = 400       // lines passed on; the rest is only counted
	maxKept  = 512 << 10 // bytes kept for reporting a failure
)

// LogLines logs text that kOps's binaries printed elsewhere, such as on a machine's console, bounded and redacted as by
// [Kops.Run].
func LogLines(text string, logf func(string)) {
	out := &lineWriter{logf: logf}
	_, _ = out.Write([]byte(text)) // never fails
	out.flush()
}

// lineWriter logs what is written to it line by line, with secrets redacted. It is safe for concurrent use.
type lineWriter struct {
	logf func(string)
	// onLine, if set, gets every line, including those beyond the bounds.
	onLine func(string)

	mu      sync.Mutex // guards what follows
	partial []byte
	count   int
	pem     bool // inside a PEM block
	kept    strings.Builder
}

var _ io.Writer = (*lineWriter)(nil)

func (l *lineWriter) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := len(p)
	for {
		i := bytes.IndexByte(p, '\n')
		if i < 0 {
			break
		}
		l.redactAndLogLine(append(l.partial, p[:i]...))
		l.partial, p = l.partial[:0], p[i+1:]
	}
	if len(l.partial) < maxLine*2 {
		l.partial = append(l.partial, p...)
	}
	return n, nil
}

func (l *lineWriter) flush() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.partial) > 0 {
		l.redactAndLogLine(l.partial)
		l.partial = nil
	}
	if l.count > maxLines {
		l.logf(fmt.Sprintf("... and %s of kops output", humanize.Count(l.count-maxLines, "more line")))
	}
}

func (l *lineWriter) redactAndLogLine(raw []byte) {
	text := strings.ToValidUTF8(strings.TrimSpace(string(raw)), "")
	switch {
	case strings.Contains(text, "-----BEGIN "):
		l.pem = !strings.Contains(text, "-----END ")
		text = "(a PEM block)"
	case l.pem:
		l.pem = !strings.Contains(text, "-----END ")
		return
	case text == "", strings.Contains(text, "] overriding task "): // a dump of each task that --lifecycle-overrides names
		return
	case l.count >= maxLines && bytes.HasPrefix(raw, []byte("  \t")): // a line of a long preview's diff, which is costly to redact
		l.count++
		return
	}
	text = humanize.Clip(redact.Text(text), maxLine*4)
	if l.onLine != nil {
		l.onLine(text)
	}
	if l.kept.Len() < maxKept {
		l.kept.WriteString(text + "\n")
	}
	if l.count++; l.count <= maxLines {
		l.logf(humanize.Clip(text, maxLine))
	}
}
