package cli

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
)

// setHelp makes the help of the root command an overview. muster help all and muster --help-all list every command.
func setHelp(root *cobra.Command) {
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		if cmd == root && !cmd.Flags().Changed(console.HelpAllFlag) {
			fmt.Fprint(cmd.OutOrStdout(), overview)
			return
		}
		console.Help(cmd, args)
	})
	root.InitDefaultHelpCmd()
	help, _, _ := root.Find([]string{"help"}) // it was just added
	help.Use, help.Long = "help [COMMAND | all]", `Help prints the help of a command. "muster help all" lists all commands.`
	helpOfCommand := help.Run
	help.Run = func(cmd *cobra.Command, args []string) {
		if !slices.Equal(args, []string{"all"}) {
			helpOfCommand(cmd, args)
			return
		}
		root.InitDefaultHelpFlag()
		root.InitDefaultVersionFlag()
		console.Help(root, nil)
	}
}
