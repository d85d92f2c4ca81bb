// Package console has the terminal I/O that muster's commands share: standard streams, reading files, output that
// records write errors, error types, and text wrapping.
//
// Commands are in the sibling packages, and package cli chooses exit codes; console imports neither. It knows no state
// store and no cloud, and never exits the process.
package console

import (
	"io"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"
)

// ExitCodes explains the exit codes in the help of commands that use several.
const ExitCodes = "Exit codes:\n" +
	"  0 done, 1 failed, 2 invalid usage or input, 3 needs your attention,\n" +
	"  4 refused as unsafe, 5 another process has the lock, 130 interrupted"

// Streams are where a command reads and writes. The zero value serves a command that
// reads files alone and prints nothing.
type Streams struct {
	In       io.Reader
	Out, Err io.Writer
}

// IsTerminal reports whether w is a terminal that can redraw a line.
func IsTerminal(w io.Writer) bool {
	f, ok := Verbatim(w).(*os.File)
	return ok && os.Getenv("TERM") != "dumb" && term.IsTerminal(int(f.Fd()))
}

// NoArgs refuses arguments in one line.
func NoArgs(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return CommandLinef(cmd, "%s takes no argument %q", cmd.CommandPath(), args[0])
	}
	return nil
}

// CompleteFlag sets the shell completions for a flag's value.
func CompleteFlag(cmd *cobra.Command, flag string, values ...string) {
	// It fails only for a flag that is not there, which a test would see.
	_ = cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp))
}
