package cmdflags

import (
	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/shell"
)

// Given returns those of the named flags that the command line has, for a printed command.
func Given(cmd *cobra.Command, names ...string) (args shell.Line) {
	for _, name := range names {
		switch f := cmd.Flag(name); {
		case !f.Changed:
		case f.NoOptDefVal == "":
			args = args.Add("--%s %s", name, f.Value)
		case f.NoOptDefVal == f.Value.String():
			args = args.Add("--%s", name)
		}
	}
	return args
}
