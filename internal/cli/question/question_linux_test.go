package question

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/testing/ptytest"
)

const clusterName = "atlas.k8s.local"

// A form is a kind of question. It returns the answer that it has taken.
type form func(context.Context, console.Streams) (string, error)

func approval(ctx context.Context, s console.Streams) (string, error) {
	return Choose(ctx, s, "Approve?", Yes, Later)
}

func name(ctx context.Context, s console.Streams) (string, error) {
	answer, _, err := Until(ctx, s, "Type the name", func(answer string) string {
		if answer != clusterName {
			return "That is another name."
		}
		return ""
	})

	return answer, err
}

// prompt matches a question that has no answer yet.
const prompt = `(\[yes/later\]|"no" to cancel:)$`

func TestWhatAQuestionTakesAsItsAnswer(t *testing.T) {
	t.Setenv("TERM", "xterm")

	type act = func(*ptytest.Session)
	types := func(text string) act { return func(s *ptytest.Session) { s.TypeSlowly(0, text) } }
	pastes := func(text string) act { return func(s *ptytest.Session) { s.Paste(text) } }

	for _, tt := range []struct {
		name string
		form form
		// before is done before the question is asked, and each of answers when it is on the screen.
		before  act
		answers []act
		want    string
	}{
		{"not a line that was typed before", approval, types("yes\n"), []act{types("later\n")}, Later},
		{"not half a line that was typed before", approval, types("y"), []act{types("later\n")}, Later},
		{"not a Ctrl-D that was typed before", approval, types(ptytest.CtrlD), []act{types("yes\n")}, Yes},
		{"not more lines than the terminal keeps", approval, types(strings.Repeat("yes\n", 1500)), []act{types("later\n")}, Later},
		{"not a pasted approval", approval, nil, []act{pastes("yes\n"), types("later\n")}, Later},
		{"not a paste that stalls", approval, nil, []act{
			func(s *ptytest.Session) { s.PasteSlowly(1500*time.Millisecond, "kubectl\n", "yes\n") }, types("later\n"),
		}, Later},
		{"not the first of three lines without marks", approval, nil, []act{types("yes\nyes\nyes\n"), types("later\n")}, Later},
		{"not the first of three lines in pieces", approval, nil, []act{
			func(s *ptytest.Session) { s.TypeSlowly(10*time.Millisecond, "yes\n", "yes\n", "yes\n") }, types("later\n"),
		}, Later},
		{"an answer with a second Enter", approval, nil, []act{types("yes\n\n")}, Yes},
		{"an answer that was corrected", approval, nil, []act{types("l\x7fyes\n")}, Yes},
		{"Ctrl-D as the last choice", approval, nil, []act{types(ptytest.CtrlD)}, Later},

		{"a pasted name", name, nil, []act{pastes(clusterName + "\n")}, clusterName},
		{"a name with marks that nobody has asked for", name, nil, []act{types("\x1b[200~" + clusterName + "\x1b[201~\n")}, clusterName},
		{"a name after an Enter and a typo", name, nil, []act{types("\n"), types("atlas\n"), types(clusterName + "\n")}, clusterName},
		{"not a name among pasted lines", name, nil, []act{pastes(clusterName + "\nyes\nyes\n"), types("no\n")}, ""},
		{"Ctrl-D instead of a name", name, nil, []act{types(ptytest.CtrlD)}, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			term, tty := ptytest.Attach(t)
			if tt.before != nil {
				tt.before(term)
			}

			ended := make(chan string, 1)
			go func() {
				ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
				defer cancel()

				answer, err := tt.form(ctx, console.Streams{In: tty, Err: tty})
				fmt.Fprintln(tty, "\nended")
				ended <- fmt.Sprint(answer, " ", err)
			}()
			for _, answer := range tt.answers {
				if line := term.Expect(prompt + `|^ended$`); line == "ended" {
					t.Fatalf("the question has ended early, with %s:\n%s", <-ended, term)
				}
				answer(term)
			}

			term.Expect(`^ended$`)
			if got := <-ended; got != tt.want+" <nil>" {
				t.Errorf("got %s, want %s:\n%s", got, tt.want, term)
			}
			term.WantDefaultModes()
		})
	}
}

func TestAnInterruptedQuestionRestoresTheTerminalAndTakesNoLaterLine(t *testing.T) {
	t.Setenv("TERM", "xterm")
	term, tty := ptytest.Attach(t)

	ask := func(ctx context.Context) (ended chan error) {
		ended = make(chan error, 1)
		go func() {
			_, err := approval(ctx, console.Streams{In: tty, Err: tty})
			ended <- err
		}()
		term.Expect(prompt)
		return ended
	}

	ctx, interrupt := context.WithCancel(t.Context())
	ended := ask(ctx)
	interrupt()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Fatalf("the question has ended with %v", err)
	}
	term.WantDefaultModes()

	ended = ask(t.Context())
	term.Type("y\r")
	select {
	case <-ended:
	case <-time.After(20 * time.Second):
		t.Errorf("the next question has not got its answer:\n%s", term)
	}
}
