// Package keyboard reads from a terminal what the operator has meant for Muster: a single key during a run, or the line that answers a
// question. It tells both from text that was typed ahead or pasted.
//
// A paste is recognized in two ways. Most terminals mark its beginning and its end on request (xterm's bracketed paste mode), however
// slowly it arrives. In any terminal, its characters follow each other more closely than a person presses single keys.
//
// # Invariants
//
//   - Nothing reads the terminal between two calls, and no input is kept for a later call.
//   - The terminal's modes are restored by [Keyboard.Close], and before [ReadLine] returns.
//   - Ctrl-C sends its signal at all times.
package keyboard

import (
	"io"
	"os"
	"sync"
)

// The control sequences of xterm's bracketed paste mode.
const (
	markPastes = "\x1b[?2004h"
	// StopMarkingPastes is for a process that has to exit while [ReadLine] waits.
	StopMarkingPastes = "\x1b[?2004l"

	pasteBegins = "\x1b[200~"
	pasteEnds   = "\x1b[201~"
)

// A Keyboard is a terminal from which single keys are read, without echo.
type Keyboard struct {
	tty     terminal
	restore func()

	mu        sync.Mutex // held during a read; guards suspended
	suspended bool
}

// Open prepares a terminal for [Keyboard.ReadKey], and discards what was typed before. The caller closes the keyboard.
func Open(f *os.File) (*Keyboard, error) {
	tty := terminal{f}
	if _, err := tty.discard(burst{}); err != nil {
		return nil, err
	}

	restore, err := tty.passKeys()
	if err != nil {
		return nil, err
	}
	tty.send(markPastes)

	return &Keyboard{tty: tty, restore: restore}, nil
}

// Close restores the terminal's modes.
func (k *Keyboard) Close() {
	k.tty.send(StopMarkingPastes)
	k.restore()
}

// Suspend leaves the terminal to another program, in its former modes. out leads to the terminal too, and need not wait for it.
func (k *Keyboard) Suspend(out io.Writer) {
	k.mu.Lock()
	defer k.mu.Unlock()

	k.suspended = true
	k.restore()
	_, _ = io.WriteString(out, StopMarkingPastes)
}

// Resume undoes [Keyboard.Suspend], and discards what the other program has not read.
func (k *Keyboard) Resume(out io.Writer) {
	k.mu.Lock()
	defer k.mu.Unlock()

	if _, err := k.tty.passKeys(); err != nil {
		return // the terminal is gone
	}
	_, _ = readBurst(k.tty.read, burst{}) // the next read has the same error
	_, _ = io.WriteString(out, markPastes)
	k.suspended = false
}

// ReadKey returns the key that was pressed, or at once 0 if there is no input. It reads a paste to its end, and returns [ErrPasted].
func (k *Keyboard) ReadKey() (rune, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.suspended {
		return 0, nil
	}

	b, err := readBurst(k.tty.read, burst{})
	switch {
	case err != nil:
		return 0, err
	case b.size > 1:
		return 0, ErrPasted
	case b.size == 0:
		return 0, nil
	}

	return rune(b.tail[0]), nil
}

// A terminal has the operations that depend on the operating system.
type terminal struct{ file *os.File }

// send writes a control sequence. If the terminal was opened only for reading, a paste is still recognized by its speed.
func (t terminal) send(sequence string) { _, _ = io.WriteString(t.file, sequence) }

// discard reads the rest of a burst, including a line that has no end yet.
func (t terminal) discard(begun burst) (burst, error) {
	restore, err := t.passKeys()
	if err != nil {
		return begun, err
	}
	defer restore()

	return readBurst(t.read, begun)
}
