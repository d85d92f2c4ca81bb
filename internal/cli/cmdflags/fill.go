package cmdflags

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Values returns the values of a flag, or none if it has its default.
func Values(f *pflag.Flag) []string {
	if f.Value.String() == f.DefValue {
		return nil
	}
	if list, ok := f.Value.(pflag.SliceValue); ok {
		return slices.DeleteFunc(slices.Clone(list.GetSlice()), func(v string) bool { return v == "" })
	}
	return []string{f.Value.String()}
}

// Fill gives the variables that addTo binds what they would hold if a command line had the values, which are by the flags' names. No
// command's own flags change.
func Fill(addTo func(*cobra.Command), values map[string][]string) (err error) {
	scratch := new(cobra.Command)
	addTo(scratch)
	scratch.Flags().VisitAll(func(f *pflag.Flag) {
		given := values[f.Name]
		if len(given) == 0 || err != nil {
			return
		}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			err = list.Replace(given)
		} else {
			err = f.Value.Set(given[0])
		}
		if err != nil {
			err = fmt.Errorf("--%s: %w", f.Name, err)
		}
	})
	return err
}
