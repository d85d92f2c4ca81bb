package tfbin

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
)

// RunError is a failed run of Terraform.
type RunError struct {
	Binary  string // terraform or tofu
	Command string // such as apply
	Err     error  // how the process ended
	Cause   string // why, and what to do if that is known, in one line; empty if it printed nothing
	Output  string // all its errors, with secrets redacted
}

func (e *RunError) Error() string {
	return strings.TrimSuffix(fmt.Sprintf("%s %s: %v: %s", e.Binary, e.Command, e.Err, e.Cause), ": ")
}

func (e *RunError) Unwrap() error { return e.Err }

// runError returns the error of a command that ended with err; nil if it succeeded.
func (b *Binary) runError(ctx context.Context, command string, err error, out *output) error {
	out.flush()
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		err = fmt.Errorf("%w: %w", ctx.Err(), err)
	}
	return &RunError{
		Binary: filepath.Base(b.Path), Command: command, Err: err, Cause: b.describeCause(out),
		Output: strings.Join(slices.Concat(out.errors, out.text), "\n"),
	}
}

// maxCause bounds what an error quotes of Terraform's, in bytes.
const maxCause = 500

var (
	lockInfo  = regexp.MustCompile(`Lock Info: ID: (\S+) .*Who: (\S*)`)
	needsInit = regexp.MustCompile(`Inconsistent dependency lock file|Backend initialization required|Module not installed|Required plugins are not installed`)
)

// describeCause returns why Terraform failed, in one line.
func (b *Binary) describeCause(out *output) string {
	first, all := out.firstError(), strings.Join(slices.Concat(out.errors, out.text), " ")
	if strings.Contains(all, "errored.tfstate") {
		return "the Terraform state could not be saved; before you resume, run: " + b.Command("state", "push", "errored.tfstate").String()
	}
	if m := lockInfo.FindStringSubmatch(first); m != nil {
		return fmt.Sprintf("the Terraform state is locked by %s; wait for that process to finish or, if it is no longer running, run: %s", m[2], b.Command("force-unlock", m[1]))
	}
	if reason := needsInit.FindString(first); reason != "" {
		return fmt.Sprintf("%s; run %s, with -upgrade if kOps now requires a newer provider", reason, b.Command("init"))
	}
	if first = humanize.Clip(first, maxCause); len(out.errors) > 1 {
		first += fmt.Sprintf(" (and %d more)", len(out.errors)-1)
	}
	return first
}

// firstError returns the first error that Terraform reported, or else its last line.
func (o *output) firstError() string {
	at := slices.IndexFunc(o.text, func(line string) bool {
		return strings.HasPrefix(line, "Error: ") || strings.HasPrefix(line, "panic: ")
	})
	switch {
	case len(o.errors) > 0:
		return o.errors[0]
	case at >= 0:
		return strings.TrimPrefix(strings.Join(o.text[at:], " "), "Error: ")
	case len(o.text) > 0:
		return o.text[len(o.text)-1]
	}
	return ""
}
