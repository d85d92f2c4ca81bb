package console

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
)

const (
	// redrawInterval is how often a terminal shows the time that a wait has taken.
	redrawInterval = time.Second
	// logInterval is how often a wait prints a line anywhere else, such as into the log of a pipeline.
	logInterval = 30 * time.Second
)

// A Wait shows what a command is doing while it has nothing to print, and for how long it has waited. In a terminal, that is one line
// below all other messages, which is erased at the end. It is safe for concurrent use.
type Wait struct {
	log      io.Writer
	terminal *Terminal // nil if the line cannot be redrawn
	began    time.Time

	ended  chan struct{}
	ticker sync.WaitGroup

	mu    sync.Mutex // guards doing
	doing string
}

// BeginWait shows a wait on standard error. doing is a phrase such as "Reading the cluster". The caller calls [Wait.End] before it
// prints to standard output.
func (s Streams) BeginWait(doing string) *Wait {
	w := s.BeginShortWait(doing)
	w.Show(doing)

	return w
}

// BeginShortWait is [Streams.BeginWait] for what usually takes no time. It shows nothing in its first second.
func (s Streams) BeginShortWait(doing string) *Wait {
	w := &Wait{log: Verbatim(s.Err), began: time.Now(), ended: make(chan struct{}), doing: doing}
	interval := logInterval
	if t, ok := Redrawing(s.Err).(*Terminal); ok && IsTerminal(t) {
		w.terminal, interval = t, redrawInterval
	}

	if s.Err != nil {
		w.ticker.Go(func() { w.tick(interval) })
	}
	return w
}

// Show replaces what the wait is for. Its time goes on.
func (w *Wait) Show(doing string) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.doing = humanize.Escape(humanize.Line(doing))
	if w.terminal != nil {
		w.terminal.showStatus(w.doing, w.elapsed())
	}
}

// End erases the wait. It must be the last call.
func (w *Wait) End() {
	close(w.ended)
	w.ticker.Wait()
	if w.terminal != nil {
		w.terminal.showStatus("", "")
	}
}

func (w *Wait) tick(interval time.Duration) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()

	for {
		select {
		case <-w.ended:
			return
		case <-ticker.C:
			w.showTime()
		}
	}
}

func (w *Wait) showTime() {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.terminal != nil {
		w.terminal.showStatus(w.doing, w.elapsed())
	} else {
		fmt.Fprintln(w.log, w.doing+w.elapsed())
	}
}

// elapsed returns the end of the wait's line, which has no time in the first second.
func (w *Wait) elapsed() string {
	took := time.Since(w.began).Truncate(time.Second)
	if took == 0 {
		return " ..."
	}
	return " ... " + humanize.Duration(took)
}
