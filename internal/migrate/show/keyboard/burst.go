package keyboard

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/humanize"
)

// The silences that end a burst. A paste arrives in pieces over SSH, so it ends later than a key.
const (
	silenceAfterKey   = 300 * time.Millisecond
	silenceAfterPaste = time.Second
	// silenceInMarkedPaste applies until the terminal has marked the end. Ctrl-C makes the kernel drop input, and so that mark.
	silenceInMarkedPaste = 5 * time.Second
)

// maxBurst bounds the wait for a silence.
const maxBurst = 20 * time.Second

var (
	// ErrPasted says that input was discarded, because it was pasted or came as quickly.
	ErrPasted = errors.New("the input was pasted")
	// ErrEndless says that a program, such as yes, seems to write the terminal's input.
	ErrEndless = fmt.Errorf("the terminal's input has not paused for %s", humanize.Duration(maxBurst))
)

// A burst summarizes input that has arrived without a silence.
type burst struct {
	size    int    // in bytes
	hasText bool   // anything but white space
	tail    string // its last bytes, which may be the beginning of a mark
	// isInMarkedPaste means that the terminal has marked the beginning of a paste, and not yet its end.
	isInMarkedPaste bool
	// followsLine means that the burst is what comes after an answer, which may be the first line of a paste.
	followsLine bool
}

func (b *burst) add(piece string) {
	b.size += len(piece)
	b.hasText = b.hasText || strings.TrimSpace(piece) != ""

	text := b.tail + piece
	begins, ends := strings.LastIndex(text, pasteBegins), strings.LastIndex(text, pasteEnds)
	if begins >= 0 || ends >= 0 {
		b.isInMarkedPaste = begins > ends
	}
	b.tail = text[max(len(text)-len(pasteBegins), 0):]
}

// silence returns how long no input has to arrive for the burst to be over.
func (b *burst) silence() time.Duration {
	switch {
	case b.isInMarkedPaste:
		return silenceInMarkedPaste
	case b.size > 1:
		return silenceAfterPaste
	case b.size == 1, b.followsLine:
		return silenceAfterKey
	}

	return 0
}

// readBurst adds input to b until there is a silence. read waits for the next piece, and returns an empty one after its timeout.
func readBurst(read func(timeout time.Duration) (string, error), b burst) (burst, error) {
	for start := time.Now(); time.Since(start) < maxBurst; {
		piece, err := read(b.silence())
		if errors.Is(err, io.EOF) {
			return b, nil
		}
		if err != nil || piece == "" {
			return b, err
		}

		b.add(piece)
	}

	return b, ErrEndless
}
