// Package gate builds gates from what an operator already has: a command, a Prometheus
// query. It only returns verdicts; package reconcile decides what they stop. A check
// that cannot be made, or has no result, is unknown and never a pass. A [Command] also
// serves to notify the operator.
package gate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
	"unicode"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/redact"
	"github.com/muster-dev/muster/internal/migrate/tool/subprocess"
)

const (
	// defaultWithin is how long a gate may take to pass, checked at defaultEvery.
	defaultWithin = 2 * time.Minute
	defaultEvery  = 5 * time.Second
	// checkTimeout bounds one check: a command that hangs is unknown.
	checkTimeout = 30 * time.Second
	// maxOutput bounds the output kept as evidence, in bytes.
	maxOutput = 400
	// maxBuffered bounds the output that is read. It is redacted before it is cut, since a cut could part a secret from its name.
	maxBuffered = 16 << 10
)

// Exec parses a gate from NAME=COMMAND. The command is split at spaces, with quotes as
// in a shell, and run without one in dir, or in the working directory if that is empty. Exit code 0
// passes, 1 fails, and anything else is unknown. The command learns the moment from its environment.
func Exec(text, dir string) (reconcile.Gate, error) {
	name, command, ok := strings.Cut(text, "=")
	if !ok || name == "" {
		return reconcile.Gate{}, fmt.Errorf("%q; want NAME=COMMAND", redact.Text(text))
	}

	c, err := ParseCommand(command, dir)
	if err != nil {
		return reconcile.Gate{}, fmt.Errorf("check %s: %w", name, err)
	}

	checkAt := func(ctx context.Context, m reconcile.Moment) (journal.Verdict, string) {
		return c.run(ctx, checkTimeout, environmentAt(m), nil)
	}
	check := func(ctx context.Context) (journal.Verdict, string) {
		return checkAt(ctx, reconcile.Moment{When: reconcile.InDryRun})
	}

	return reconcile.Gate{Name: name, Within: defaultWithin, Every: defaultEvery, Check: check, CheckAt: checkAt}, nil
}

// environmentAt returns the variables that describe a moment. Those that do not apply are empty, so that none is inherited.
func environmentAt(m reconcile.Moment) []string {
	return []string{
		"MUSTER_WHEN=" + string(m.When),
		"MUSTER_STEP=" + string(m.Step),
		"MUSTER_NODE=" + m.Node,
		"MUSTER_REPLACED=" + strings.Join(m.Replaced, " "),
	}
}

// A Command is a program of the operator's, with its arguments.
type Command struct {
	argv []string
	dir  string
}

// ParseCommand parses a command as [Exec] does, and fails if its program is missing.
func ParseCommand(text, dir string) (Command, error) {
	argv, err := splitWords(text)
	if err != nil {
		return Command{}, err
	}
	if len(argv) == 0 {
		return Command{}, errors.New("no command")
	}

	if program := argv[0]; dir != "" && filepath.Base(program) != program && !filepath.IsAbs(program) {
		argv[0] = filepath.Join(dir, program)
	}

	_, err = exec.LookPath(argv[0])
	return Command{argv, dir}, err
}

// Send runs the command with some text as its standard input. It fails unless the command exits with 0 in time.
func (c Command) Send(ctx context.Context, timeout time.Duration, input io.Reader) error {
	if verdict, reason := c.run(ctx, timeout, nil, input); verdict != journal.Pass {
		return errors.New(reason)
	}
	return nil
}

// run runs the command with further environment variables: exit code 0 passes, 1 fails, anything else is unknown. The text is why.
func (c Command) run(ctx context.Context, timeout time.Duration, variables []string, input io.Reader) (journal.Verdict, string) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	cmd := exec.Command(c.argv[0], c.argv[1:]...)
	var out tailBuffer
	cmd.Dir, cmd.Stdin, cmd.Stdout, cmd.Stderr = c.dir, input, &out, &out
	cmd.Env = append(cmd.Environ(), variables...)

	err := subprocess.Run(ctx, cmd, time.Second)
	var exit *exec.ExitError
	switch {
	case ctx.Err() != nil:
		return journal.Unknown, appendRedactedOutput(fmt.Sprintf("the command did not finish within %s", humanize.Duration(timeout)), out.last)
	case err == nil:
		return journal.Pass, appendRedactedOutput("exit code 0", out.last)
	case errors.As(err, &exit) && exit.ExitCode() == 1:
		return journal.Fail, appendRedactedOutput("exit code 1", out.last)
	case errors.Is(err, syscall.ENOEXEC), errors.Is(err, syscall.ENOENT): // the second is about a script's interpreter too
		return journal.Unknown, err.Error() + "; begin a script with a line such as #!/bin/sh, and save it without a byte-order mark or Windows line ends (CRLF)"
	default:
		return journal.Unknown, appendRedactedOutput(err.Error(), out.last)
	}
}

// appendRedactedOutput returns what, followed by the end of a command's output on one line, without secrets.
func appendRedactedOutput(what string, out []byte) string {
	text := redact.Text(strings.TrimSpace(string(out)))
	text = strings.ToValidUTF8(text[max(0, len(text)-maxOutput):], "?")
	if text == "" {
		return what
	}
	return what + ": " + strings.Join(strings.Fields(text), " ")
}

// tailBuffer keeps the end of what is written to it.
type tailBuffer struct{ last []byte }

func (t *tailBuffer) Write(p []byte) (int, error) {
	t.last = append(t.last, p...)
	if n := len(t.last) - maxBuffered; n > 0 {
		t.last = bytes.Clone(t.last[n:])
	}
	return len(p), nil
}

// splitWords splits a command into words at spaces. Single or double quotes keep words
// together; a backslash escapes the next character. Nothing is expanded.
func splitWords(command string) (argv []string, err error) {
	var word strings.Builder
	inWord, escaped := false, false
	quote := rune(0)
	for _, r := range command {
		switch {
		case escaped:
			word.WriteRune(r)
			escaped = false
		case r == '\\' && quote != '\'':
			escaped, inWord = true, true
		case quote != 0 && r == quote:
			quote = 0
		case quote != 0:
			word.WriteRune(r)
		case r == '\'' || r == '"':
			quote, inWord = r, true
		case unicode.IsSpace(r):
			if inWord {
				argv = append(argv, word.String())
				word.Reset()
				inWord = false
			}
		default:
			word.WriteRune(r)
			inWord = true
		}
	}
	if quote != 0 || escaped {
		return nil, fmt.Errorf("%q ends inside a quote", redact.Text(command))
	}
	if inWord {
		argv = append(argv, word.String())
	}
	return argv, nil
}
