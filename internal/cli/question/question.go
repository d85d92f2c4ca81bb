// Package question asks the operator at a terminal. A question takes only what is typed after it was shown; see [console.Streams.Ask].
package question

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/muster-dev/muster/internal/cli/console"
)

// CanAsk reports whether somebody reads a question and can answer it.
func CanAsk(s console.Streams) bool {
	in, ok := s.In.(*os.File)
	return ok && console.IsTerminal(in) && console.IsTerminal(s.Err)
}

// Line asks a question, and returns the answer, which may have been pasted. The end of the input counts as an empty answer, and sets
// ended.
func Line(ctx context.Context, s console.Streams, text string) (answer string, ended bool, err error) {
	line, err := s.Ask(ctx, text)
	return answerOf(s, line, err)
}

func answerOf(s console.Streams, line string, err error) (answer string, ended bool, _ error) {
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
	Yes      = "yes"
	No       = "no"
	Later    = "later"
	Rollback = "rollback"
	Retry    = "retry"
	Ignore   = "ignore"
	Stop     = "stop"
)

// Choose asks until the operator types one of choices, or its beginning. There is no default, since Enter is easily pressed by
// accident. The end of the input selects the last choice, which must change nothing.
func Choose(ctx context.Context, s console.Streams, text string, choices ...string) (string, error) {
	list := "[" + strings.Join(choices, "/") + "]"
	for {
		line, err := s.AskToType(ctx, text+" "+list)
		answer, ended, err := answerOf(s, line, err)
		if ended {
			return choices[len(choices)-1], err
		}
		for _, choice := range choices {
			if answer != "" && strings.HasPrefix(choice, strings.ToLower(answer)) {
				return choice, nil
			}
		}
		text = "Please answer"
	}
}

// Confirm asks a question whose answer is yes or no.
func Confirm(ctx context.Context, s console.Streams, text string) (bool, error) {
	answer, err := Choose(ctx, s, text, Yes, No)
	return answer == Yes, err
}

// Until asks for a line until check has no objection to it, and prints each objection. The question is an instruction without its final
// colon, such as "Type the directory". given is false if the operator cancels, with the answer no or the end of the input.
func Until(ctx context.Context, s console.Streams, instruction string, check func(answer string) (objection string)) (answer string, given bool, err error) {
	for {
		answer, ended, err := Line(ctx, s, fmt.Sprintf("%s, or %q to cancel:", instruction, No))
		cancels := strings.EqualFold(answer, No) || strings.EqualFold(answer, No[:1])
		if ended || cancels {
			return "", false, err
		}
		if answer == "" {
			continue
		}

		objection := check(answer)
		if objection == "" {
			return answer, true, nil
		}
		fmt.Fprintln(s.Err, objection)
	}
}
