package fleetcmd

import (
	"maps"
	"slices"

	"github.com/spf13/pflag"

	"github.com/muster-dev/muster/internal/migrate/tool/redact"
	"github.com/muster-dev/muster/internal/shell"
)

// unrepeatedFlags are the flags that a printed command does not repeat, or has anyway.
var unrepeatedFlags = []string{"plan", "yes", "retry", "skip", "index", "output"}

// repeatedArgs returns the flags that were given, for the command that continues the fleet: clusters that
// have not begun remember none. A value that may hold a secret is left for the operator to fill in.
func (o *reconcileOptions) repeatedArgs(flags *pflag.FlagSet) (args shell.Line) {
	flags.Visit(func(f *pflag.Flag) {
		values := []string{f.Value.String()}
		switch list, isList := f.Value.(pflag.SliceValue); {
		case slices.Contains(unrepeatedFlags, f.Name):
			return
		case isList:
			values = list.GetSlice()
		case f.Name == "context":
			values = nil
			for _, name := range slices.Sorted(maps.Keys(o.each.contexts)) {
				values = append(values, name+"="+o.each.contexts[name])
			}
		}
		for _, v := range values {
			if placeholder, _ := pflag.UnquoteUsage(f); redact.FlagMayHaveSecret(placeholder, v) {
				v = placeholder
			}
			args = args.Add("--%s=%s", f.Name, v)
		}
	})
	return args
}
