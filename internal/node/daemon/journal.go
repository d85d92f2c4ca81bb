package daemon

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"sync"
)

// A journalHandler prefixes each line with its sd-daemon(3) priority, so that journalctl -p warning works. The embedded
// handler writes to lines.
type journalHandler struct {
	slog.Handler
	lines *priorityWriter
}

// Handle implements slog.Handler.
func (h journalHandler) Handle(ctx context.Context, r slog.Record) error {
	h.lines.mu.Lock()
	defer h.lines.mu.Unlock()
	h.lines.level = r.Level
	return h.Handler.Handle(ctx, r)
}

// WithAttrs implements slog.Handler.
func (h journalHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return journalHandler{h.Handler.WithAttrs(attrs), h.lines}
}

// WithGroup implements slog.Handler.
func (h journalHandler) WithGroup(name string) slog.Handler {
	return journalHandler{h.Handler.WithGroup(name), h.lines}
}

// priorityWriter writes lines with the priority of the record that is being handled.
type priorityWriter struct {
	to io.Writer

	mu    sync.Mutex
	level slog.Level // guarded by mu, which is held while a line is written
}

// Write implements io.Writer.
func (p *priorityWriter) Write(line []byte) (int, error) {
	if _, err := p.to.Write(fmt.Appendf(nil, "<%d>%s", priority(p.level), line)); err != nil {
		return 0, err
	}
	return len(line), nil
}

// priority is a level in the numbers of syslog(3).
func priority(l slog.Level) int {
	switch {
	case l >= slog.LevelError:
		return 3
	case l >= slog.LevelWarn:
		return 4
	case l >= slog.LevelInfo:
		return 6
	}
	return 7
}

// withoutTime drops the time from text logs, since the journal records it. JSON logs keep it for their consumers.
func withoutTime(groups []string, a slog.Attr) slog.Attr {
	if len(groups) == 0 && a.Key == slog.TimeKey {
		return slog.Attr{}
	}
	return a
}
