package live

import (
	"context"
	"io"
	"time"

	"github.com/muster-dev/muster/internal/lists"
)

// Key is a key that does something during a run.
type Key struct {
	Rune  rune   // ASCII
	Label string // one or two words, shown with the key
	// ApprovalOnly is true for a key that is shown only while the run waits for approval.
	ApprovalOnly bool
	// AskDuringUpdate is a question that has to be answered with y before the key acts during an update of kOps. Default none.
	AskDuringUpdate string
	// Do handles the key and returns a message to show. Its context has a deadline of 30 s.
	Do func(ctx context.Context) (message string, err error)
}

const (
	// keyTimeout bounds Key.Do.
	keyTimeout = 30 * time.Second
	// emptyReadDelay is the pause after a read without a key.
	emptyReadDelay = 100 * time.Millisecond
)

// readKeys handles keys until ctx ends. Reads of the terminal do not wait; see rawMode.
func (v *View) readKeys(ctx context.Context, in io.Reader) {
	var b [1]byte
	for ctx.Err() == nil {
		n, err := in.Read(b[:])
		if err != nil && err != io.EOF {
			return
		}
		if n > 0 {
			v.handleKey(ctx, rune(b[0]))
			continue
		}
		select {
		case <-ctx.Done():
		case <-time.After(emptyReadDelay):
		}
	}
}

func (v *View) handleKey(ctx context.Context, pressed rune) {
	var k Key
	var acts bool
	v.updateModelAndRedraw(func(m *model) { k, acts = m.pressKey(pressed) })
	if !acts {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, keyTimeout)
	defer cancel()
	message, err := k.Do(ctx)
	if err != nil {
		message = k.Label + ": " + err.Error()
	}
	v.updateModelAndRedraw(func(m *model) { m.keyResult = message })
}

// pressKey returns the key that has to act now; false if there is none.
func (m *model) pressKey(pressed rune) (k Key, acts bool) {
	k, acts = lists.Find(m.keys, func(k Key) bool { return k.Rune == pressed })
	switch {
	case m.unconfirmed != nil:
		k, acts, m.unconfirmed = *m.unconfirmed, pressed == 'y', nil
	case acts && k.AskDuringUpdate != "" && m.isUpdating():
		m.unconfirmed, acts = &k, false
	}
	if acts {
		m.keyResult = k.Label + " ..."
	}
	return k, acts
}
