package keyboard

import (
	"context"
	"os"
	"strings"
	"time"
)

// A Prompt is a question that is answered with a line.
type Prompt struct {
	// Show prints the question. Required.
	Show func()
	// MustBeTyped refuses a single pasted line too, in a terminal that marks pastes. Several pasted lines are always refused.
	MustBeTyped bool
}

// interruptDelay is how long an open question takes to notice that its context has ended.
const interruptDelay = 100 * time.Millisecond

// ReadLine discards what was typed so far, shows a prompt, and returns the next line, which the terminal lets the operator edit. It
// returns [ErrPasted] for a paste that is no answer, [io.EOF] for Ctrl-D, and [errors.ErrUnsupported] before it shows anything if the
// operating system is not a Unix.
func ReadLine(ctx context.Context, f *os.File, p Prompt) (string, error) {
	tty := terminal{f}
	if _, err := tty.discard(burst{}); err != nil {
		return "", err
	}

	if p.MustBeTyped {
		tty.send(markPastes)
		defer tty.send(StopMarkingPastes)
	}
	p.Show()

	line, err := tty.awaitLine(ctx)
	if err != nil {
		return "", err
	}

	_, afterMark, isMarked := strings.Cut(line, pasteBegins)
	rest, err := tty.discard(burst{followsLine: true, isInMarkedPaste: isMarked && !strings.Contains(afterMark, pasteEnds)})
	switch {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case err != nil:
		return "", err
	case isMarked && p.MustBeTyped, rest.hasText:
		return "", ErrPasted
	}

	// An earlier program may have left the terminal marking pastes.
	return strings.NewReplacer(pasteBegins, "", pasteEnds, "").Replace(line), nil
}

// awaitLine waits as long as the operator likes, since an approval may be answered days later.
func (t terminal) awaitLine(ctx context.Context) (line string, _ error) {
	for !strings.HasSuffix(line, "\n") {
		if ctx.Err() != nil {
			return "", ctx.Err()
		}

		piece, err := t.read(interruptDelay)
		if err != nil {
			return "", err
		}
		line += piece
	}

	return line, nil
}
