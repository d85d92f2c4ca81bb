package console

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// HelpAllFlag is the flag that prints a command's complete help.
const HelpAllFlag = "help-all"

// The annotations of a command that arrange its flags.
const (
	flagGroupsKey = "flag-groups" // a line for each group: its title, a tab, and its flags
	shortHelpKey  = "short-help"  // the flags of --help
)

// GroupFlags lists flags under a title in a command's help, in the order given. Groups are in the order of the calls, and
// flags that are in none come last. Help panics if the command lacks one of the flags.
func GroupFlags(cmd *cobra.Command, title string, names ...string) {
	annotate(cmd, flagGroupsKey, title+"\t"+strings.Join(names, " ")+"\n")
}

// ShortHelp makes --help list only these flags, and refer to --help-all for the others.
func ShortHelp(cmd *cobra.Command, names ...string) {
	annotate(cmd, shortHelpKey, strings.Join(names, " ")+" ")
	AddHelpAll(cmd).Hidden = false
}

// AddHelpAll gives a command the flag --help-all, unless it has it. The flag is hidden until [ShortHelp] is called.
func AddHelpAll(cmd *cobra.Command) *pflag.Flag {
	if cmd.Flags().Lookup(HelpAllFlag) == nil {
		cmd.Flags().BoolFunc(HelpAllFlag, "help with all flags", func(value string) error {
			cmd.InitDefaultHelpFlag()
			return cmd.Flags().Set("help", value)
		})
		cmd.Flags().Lookup(HelpAllFlag).Hidden = true
	}
	return cmd.Flags().Lookup(HelpAllFlag)
}

func annotate(cmd *cobra.Command, key, more string) {
	if cmd.Annotations == nil {
		cmd.Annotations = make(map[string]string)
	}
	cmd.Annotations[key] += more
}

// arrangedUsage returns cobra's usage text with the flags as [GroupFlags] and [ShortHelp] have arranged them.
func arrangedUsage(cmd *cobra.Command) string {
	return strings.Replace(cmd.UsageString(), flagSection("Flags", cmd.LocalFlags()), flagSections(cmd), 1)
}

func flagSections(cmd *cobra.Command) string {
	local, listed := cmd.LocalFlags(), make(map[string]bool)
	take := func(names []string) *pflag.FlagSet {
		set := pflag.NewFlagSet("", pflag.ContinueOnError)
		set.SortFlags = false
		for _, name := range names {
			f := local.Lookup(name)
			if f == nil {
				panic(fmt.Sprintf("the help of %s lists --%s, which it does not have", cmd.CommandPath(), name))
			}
			if !listed[name] {
				set.AddFlag(f)
			}
			listed[name] = true
		}
		return set
	}
	if names, ok := cmd.Annotations[shortHelpKey]; ok && !cmd.Flags().Changed(HelpAllFlag) {
		return flagSection("Flags", take(strings.Fields(names))) + "\n\nAll flags: " + cmd.CommandPath() + " --" + HelpAllFlag
	}
	sections, last := "", "Flags"
	for group := range strings.Lines(cmd.Annotations[flagGroupsKey]) {
		title, names, _ := strings.Cut(group, "\t")
		sections, last = sections+flagSection(title, take(strings.Fields(names))), "Other flags"
	}
	var all []string
	local.VisitAll(func(f *pflag.Flag) { all = append(all, f.Name) })
	return sections + flagSection(last, take(all))
}

// flagSection formats flags as cobra's usage text does. It is empty if they are all hidden.
func flagSection(title string, flags *pflag.FlagSet) string {
	if !flags.HasAvailableFlags() {
		return ""
	}
	return "\n\n" + title + ":\n" + strings.TrimRight(flags.FlagUsages(), " \n")
}
