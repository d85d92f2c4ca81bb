package reconcile

import (
	"fmt"
	"strings"
	"sync"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/tool/redact"
)

// outputLog keeps the last lines of an action's output. It is safe for concurrent
// use.
type outputLog struct {
	progress Progress

	mu      sync.Mutex // guards what follows
	last    []string
	dropped int
}

// Bounds of one action's output in the journal. The end is kept, which holds the
// errors.
const (
	maxLines = 400
	maxLine  = 400 // bytes
)

func (l *outputLog) log(line string) {
	line = redact.Text(line)
	if len(line) > maxLine {
		line = strings.ToValidUTF8(line[:maxLine], "") + " …"
	}

	l.progress.Output(line)
	l.mu.Lock()
	defer l.mu.Unlock()

	l.last = append(l.last, line)
	if len(l.last) > maxLines {
		l.last = l.last[1:]
		l.dropped++
	}
}

func (l *outputLog) lines() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.dropped == 0 {
		return l.last
	}
	return append([]string{fmt.Sprintf("… %s omitted", humanize.Count(l.dropped, "earlier line"))}, l.last...)
}
