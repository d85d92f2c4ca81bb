package console

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"
)

// UsageError is a mistake in flags, arguments or input, which the user can fix.
type UsageError struct{ Err error }

func (e UsageError) Error() string { return e.Err.Error() }

// Unwrap returns what was wrong.
func (e UsageError) Unwrap() error { return e.Err }

// Usagef formats a [UsageError]: a mistake in flags, arguments or input, for which muster exits with 2.
func Usagef(format string, args ...any) error { return UsageError{Err: fmt.Errorf(format, args...)} }

// CommandLineError is a usage error about the shape of a command line: it has words or
// flags that the command does not take, or lacks some. Whoever prints it can suggest
// the command that was meant.
type CommandLineError struct {
	Err error
	Cmd *cobra.Command // which refused the line
}

func (e CommandLineError) Error() string { return e.Err.Error() }

// Unwrap returns what was wrong.
func (e CommandLineError) Unwrap() error { return e.Err }

// CommandLinef formats a [CommandLineError]: cmd got arguments or flags that it does not take, or lacks some.
func CommandLinef(cmd *cobra.Command, format string, args ...any) error {
	return CommandLineError{Err: fmt.Errorf(format, args...), Cmd: cmd}
}

// Refusal is the error for a request that is refused as unsafe.
type Refusal struct{ Err error }

func (e Refusal) Error() string { return e.Err.Error() }

// Unwrap returns why.
func (e Refusal) Unwrap() error { return e.Err }

// Refusef formats a [Refusal]: the error for a request that is refused as unsafe, for which muster exits with 4.
func Refusef(format string, args ...any) error { return Refusal{Err: fmt.Errorf(format, args...)} }

// Findings is the error of a command that completed and found something. The findings are already printed, so its
// message may be empty.
type Findings struct{ Err error }

func (e Findings) Error() string { return e.Err.Error() }

// Unwrap returns what was found.
func (e Findings) Unwrap() error { return e.Err }

// ErrFound is a [Findings] without a message.
var ErrFound = Findings{Err: errors.New("")}

// FirstError returns the first of several joined errors: one line is printed, and the
// next run shows the next.
func FirstError(err error) error {
	for {
		joined, ok := err.(interface{ Unwrap() []error }) //nolint:errorlint // the list itself is wanted
		if !ok || len(joined.Unwrap()) == 0 {
			return err
		}
		err = joined.Unwrap()[0]
	}
}
