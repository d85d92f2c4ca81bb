package migratecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/muster-dev/muster/internal/cli/console"
)

// canAsk reports whether somebody reads a question and can answer it.
func canAsk(s console.Streams) bool {
	in, ok := s.In.(*os.File)
	return ok && console.IsTerminal(in) && console.IsTerminal(s.Err)
}

// askLine asks a question, and returns the answer. The end of the input counts as an empty answer, and sets ended.
func askLine(ctx context.Context, s console.Streams, question string) (answer string, ended bool, err error) {
	fmt.Fprint(s.Err, question+" ")
	line, err := console.ReadLine(ctx, s.In)
	if err == nil {
		return strings.TrimSpace(line), false, nil
	}
	fmt.Fprintln(s.Err)
	if errors.Is(err, io.EOF) {
		return "", true, nil
	}
	return "", true, err
}

// The answers to questions. No two of one question begin with the same letter.
const (
	answerYes      = "yes"
	answerNo       = "no"
	answerLater    = "later"
	answerRollback = "rollback"
)

// choose asks until the answer is one of choices, or its beginning. There is no default, since Enter may have been pressed long
// before. The end of the input selects the last choice, which must change nothing.
func choose(ctx context.Context, s console.Streams, question string, choices ...string) (string, error) {
	list := "[" + strings.Join(choices, "/") + "]"
	for {
		answer, ended, err := askLine(ctx, s, question+" "+list)
		if ended {
			return choices[len(choices)-1], err
		}
		for _, choice := range choices {
			if answer != "" && strings.HasPrefix(choice, strings.ToLower(answer)) {
				return choice, nil
			}
		}
		question = "Please answer"
	}
}

// confirm asks a question whose answer is yes or no.
func confirm(ctx context.Context, s console.Streams, question string) (bool, error) {
	answer, err := choose(ctx, s, question, answerYes, answerNo)
	return answer == answerYes, err
}
