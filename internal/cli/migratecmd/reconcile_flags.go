package migratecmd

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/redact"
)

// flagMemory keeps the flags of a run in its journal, so that a resume without them behaves like the start. It works on any
// flag that is added through [flagMemory.add]. A flag whose usage names its value `file`, `binary` or `directory` is a path.
type flagMemory struct {
	flags []*rememberedFlag
}

type rememberedFlag struct {
	*pflag.Flag
	// oneDirection means that it is not carried over to another direction: a check that stopped a migration must not also
	// stop its rollback.
	oneDirection bool
	restored     bool // its value is from the journal
	lost         bool // the run had it, but its value is not available on this machine
	localKey     string
}

const (
	// confirmedFlag is a statement about one moment, and is not remembered.
	confirmedFlag = "confirmed"
	// commandFlag is kept on this machine only: whoever can write to the state store must not be able to run commands here,
	// and nothing tells whether an argument is a secret.
	commandFlag = "gate-exec"
)

// add calls addTo, and marks the flags that it adds to cmd to be restored when a run is resumed. With oneDirection they
// are not carried over to another run direction, such as a rollback.
func (m *flagMemory) add(cmd *cobra.Command, addTo func(*cobra.Command), oneDirection bool) {
	had := make(map[string]bool)
	cmd.Flags().VisitAll(func(f *pflag.Flag) { had[f.Name] = true })
	addTo(cmd)
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !had[f.Name] && f.Name != confirmedFlag && f.Name != allowChangeFlag {
			m.flags = append(m.flags, &rememberedFlag{Flag: f, oneDirection: oneDirection})
		}
	})
}

// restore gives the flags that are not on the command line the values that the run last had. A file that this machine lacks
// is left to the flag's default, with a warning.
func (m *flagMemory) restore(w io.Writer, h history, d journal.Direction) error {
	for _, f := range m.flags {
		from := h.last()
		if f.oneDirection {
			from = h.lastIn(d)
		}
		i := slices.IndexFunc(from.Flags, func(r journal.Flag) bool { return r.Name == f.Name })
		if f.Changed || i < 0 {
			continue
		}
		values := from.Flags[i].Values
		if f.Name == commandFlag {
			f.localKey = from.Flags[i].Local
			values = readLocalFlagValues(f.localKey)
		}
		switch {
		case len(values) == 0:
			f.lost = from.Direction == d
		case f.isPath() && f.usagePlaceholder() != "directory" && isMissingAbsolutePath(values[0]): // a directory may be written later
			console.Warnf(w, "the run had --%s %s, which does not exist on this machine; using the default", f.Name, console.Cell(values[0]))
		default:
			if err := f.set(values); err != nil {
				return console.Usagef("--%s from the run's journal: %w; pass the flag again", f.Name, err)
			}
			f.restored = true
		}
	}
	return nil
}

// changeDirection resets the flags that are not carried over, for a process that goes on in another direction.
func (m *flagMemory) changeDirection() (err error) {
	for _, f := range m.flags {
		if !f.oneDirection {
			continue
		}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			err = errors.Join(err, list.Replace(nil))
		} else {
			err = errors.Join(err, f.Value.Set(f.DefValue))
		}
		f.Changed, f.restored, f.lost = false, false, false
	}
	return err
}

// checkComplete refuses to go on without a flag that the run had, such as one of its checks.
func (m *flagMemory) checkComplete() error {
	for _, f := range m.flags {
		if f.lost {
			return console.Usagef("the run had --%s, which is not stored in the state store because it may contain a secret; pass it again, or --%[1]s= to continue without it", f.Name)
		}
	}
	return nil
}

func (m *flagMemory) wasRestoredFromJournal(name string) bool {
	return slices.ContainsFunc(m.flags, func(f *rememberedFlag) bool { return f.Name == name && f.restored })
}

// save returns the flags for the journal, and stores those that stay on this machine.
func (m *flagMemory) save() (all []journal.Flag) {
	for _, f := range m.flags {
		values := f.values()
		switch {
		case len(values) == 0:
		case !f.isPath() && slices.ContainsFunc(values, func(v string) bool { return redact.FlagMayHaveSecret(f.usagePlaceholder(), v) }):
			f.lost = true
			all = append(all, journal.Flag{Name: f.Name})
		case f.Name == commandFlag:
			if !f.restored {
				f.localKey = rand.Text()
				f.lost = writeLocalFlagValues(f.localKey, values) != nil // then it has to be passed again
			}
			all = append(all, journal.Flag{Name: f.Name, Local: f.localKey})
		default:
			all = append(all, journal.Flag{Name: f.Name, Values: values})
		}
	}
	return all
}

// args returns the flags for a printed command, each after a space. A value that the operator has to fill in has its name from
// the usage. With short it leaves out what the command remembers.
func (m *flagMemory) args(short bool) string {
	var b strings.Builder
	for _, f := range m.flags {
		switch {
		case f.lost:
			fmt.Fprintf(&b, " --%s %s", f.Name, console.Quote(strings.ToUpper(f.usagePlaceholder())))
		case short, f.Name == commandFlag: // it is restored
		default:
			separator := " "
			if f.NoOptDefVal != "" {
				separator = "="
			}
			for _, v := range f.values() {
				fmt.Fprintf(&b, " --%s%s%s", f.Name, separator, console.Quote(v))
			}
		}
	}
	return b.String()
}

func (f *rememberedFlag) usagePlaceholder() string {
	name, _ := pflag.UnquoteUsage(f.Flag)
	return name
}

func (f *rememberedFlag) isPath() bool {
	kind := f.usagePlaceholder()
	return kind == "file" || kind == "directory" || kind == "binary"
}

// values returns the flag's values, or none for its default. Paths are absolute, except a binary looked up in PATH.
func (f *rememberedFlag) values() []string {
	if f.Value.String() == f.DefValue {
		return nil
	}
	values := []string{f.Value.String()}
	if list, ok := f.Value.(pflag.SliceValue); ok {
		values = slices.DeleteFunc(slices.Clone(list.GetSlice()), func(v string) bool { return v == "" })
	}
	for i, v := range values {
		if !f.isPath() || f.usagePlaceholder() == "binary" && filepath.Base(v) == v {
			continue
		}
		if abs, err := filepath.Abs(v); err == nil {
			values[i] = abs
		}
	}
	return values
}

func (f *rememberedFlag) set(values []string) error {
	if list, ok := f.Value.(pflag.SliceValue); ok {
		return list.Replace(values)
	}
	return f.Value.Set(values[0])
}

func isMissingAbsolutePath(path string) bool {
	_, err := os.Stat(path)
	return filepath.IsAbs(path) && errors.Is(err, fs.ErrNotExist)
}

// localFlagValuesPath returns the file in the user's cache for flag values that must not be saved in the state store.
func localFlagValuesPath(key string) (string, error) {
	cache, err := os.UserCacheDir()
	return filepath.Join(cache, "muster", "flags", filepath.Base(key)+".json"), err
}

// readLocalFlagValues returns the flag values saved under key; none if this machine and user did not save them.
func readLocalFlagValues(key string) (values []string) {
	path, err := localFlagValuesPath(key)
	if err != nil {
		return nil
	}
	if data, err := os.ReadFile(path); err != nil || json.Unmarshal(data, &values) != nil {
		return nil
	}
	return values
}

func writeLocalFlagValues(key string, values []string) error {
	path, err := localFlagValuesPath(key)
	if err != nil {
		return err
	}
	data, err := json.Marshal(values)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return os.WriteFile(path, data, 0o600)
}
