package live

import (
	"context"
	"errors"
	"time"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/show/keyboard"
)

// Key is a key that does something during a run.
type Key struct {
	Rune  rune   // ASCII
	Label string // one or two words, shown with the key
	// ApprovalOnly is true for a key that is shown only while the run waits for approval.
	ApprovalOnly bool
	// SoakOnly is true for a key that is shown, and acts, only while the run waits for the soak.
	SoakOnly bool
	// Ask is a question that has to be answered with y before the key acts. Default none.
	Ask string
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

// ignoredPaste also explains to somebody who has typed quickly why nothing has happened.
const ignoredPaste = "Muster has ignored several keys at once, such as pasted text."

// readKeys handles keys until ctx ends. A paste that has begun by then is read to its end, so that its rest reaches neither the next
// question nor the shell.
func (v *View) readKeys(ctx context.Context, readKey func() (rune, error)) {
	for ctx.Err() == nil {
		key, err := readKey()
		switch {
		case ctx.Err() != nil:
		case errors.Is(err, keyboard.ErrPasted), errors.Is(err, keyboard.ErrEndless):
			v.updateModelAndRedraw(func(m *model) { m.keyResult, m.unconfirmed = ignoredPaste, nil })
		case err != nil:
			return
		case key != 0:
			v.handleKey(ctx, key)
		default:
			select {
			case <-ctx.Done():
			case <-time.After(emptyReadDelay):
			}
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
	case acts && k.SoakOnly && !m.isSoaking():
		acts = false
	case acts && k.Ask != "", acts && k.AskDuringUpdate != "" && m.isUpdating():
		m.unconfirmed, acts = &k, false
	}
	if acts {
		m.keyResult = k.Label + " ..."
	}
	return k, acts
}
