package console

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/muster-dev/muster/internal/migrate/show/keyboard"
)

// Ask prints a question, and returns the line that answers it, or [io.EOF]. Every question of every command goes through it or
// [Streams.AskToType]. In a terminal, only what arrives after the question is an answer, and a paste of several lines is none.
func (s Streams) Ask(ctx context.Context, question string) (string, error) {
	return s.ask(ctx, question, false)
}

// AskToType is [Streams.Ask] for an answer that must not be pasted at all.
func (s Streams) AskToType(ctx context.Context, question string) (string, error) {
	return s.ask(ctx, question, true)
}

func (s Streams) ask(ctx context.Context, question string, mustBeTyped bool) (string, error) {
	prompt := keyboard.Prompt{Show: func() { fmt.Fprint(s.Err, question+" ") }, MustBeTyped: mustBeTyped}

	if tty, ok := s.In.(*os.File); ok && IsTerminal(tty) {
		line, err := keyboard.ReadLine(ctx, tty, prompt)
		for errors.Is(err, keyboard.ErrPasted) {
			fmt.Fprintln(s.Err, "\nMuster has ignored the pasted text.")
			line, err = keyboard.ReadLine(ctx, tty, prompt)
		}
		if !errors.Is(err, errors.ErrUnsupported) {
			return line, err
		}
	}

	prompt.Show()

	return readLine(ctx, s.In)
}
