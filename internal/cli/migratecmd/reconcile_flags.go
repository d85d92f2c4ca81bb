package migratecmd

import (
	"cmp"
	"context"
	"crypto/rand"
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
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/redact"
	"github.com/muster-dev/muster/internal/shell"
)

// flagMemory keeps the flags of a run, so that a resume without them behaves like the start. It works on any flag that is added
// through [flagMemory.add]. The name that a flag's usage gives to its value says what kind it is.
//
// Whoever can write to the state store must not be able to choose what runs. So a flag that names a program, or something that
// leads to one, takes its value from [localFlags]. The journal's value is only shown.
type flagMemory struct {
	flags []*rememberedFlag
	// unsaved means that the user's cache could not be written.
	unsaved bool
}

type rememberedFlag struct {
	*pflag.Flag
	// oneDirection means that it is not carried over to another direction: a check that stopped a migration must not also
	// stop its rollback.
	oneDirection bool
	restored     bool // its value is from an earlier start
	lost         bool // the run had it, and it has to be passed again
	// foreign are the journal's values of a flag that was not given on this machine; none if they may contain a secret.
	foreign []string
	// localKey and dir are those of commandFlag: its key in [localFlags], and the directory in which it was given.
	localKey, dir string
}

const (
	// confirmedFlag is a statement about one moment, and is not remembered.
	confirmedFlag = "confirmed"
	// commandFlag's values are not in the journal at all, since nothing tells whether an argument is a secret.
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

// restore gives the flags that are not on the command line the values that the run last had. Warnings go to w.
func (m *flagMemory) restore(w io.Writer, h history, d journal.Direction) error {
	for _, f := range m.flags {
		if f.Changed || f.restored {
			continue
		}
		from := h.last()
		if f.oneDirection {
			from = h.lastIn(d)
		}
		var saved journal.Flag
		if i := slices.IndexFunc(from.Flags, func(r journal.Flag) bool { return r.Name == f.Name }); i >= 0 {
			saved = from.Flags[i]
		}
		switch values := f.trustedValues(saved, h); {
		case len(values) > 0 && f.isMissingFile(values[0]):
			console.Warnf(w, "the run had --%s %s, which no longer exists; using the default", f.Name, console.Cell(values[0]))
		case len(values) > 0:
			if err := f.restoreTo(values); err != nil {
				return err
			}
		case saved.Name == "":
		case f.hasLocalDefault():
			console.Warnf(w, "the run had %s, but not on this machine; using the default", f.format(saved.Values))
		default:
			f.lost = from.Direction == d || !f.oneDirection
			if f.Name != commandFlag {
				f.foreign = saved.Values
			}
		}
	}
	return nil
}

// trustedValues returns the values that a flag may take without a question. saved is what the journal has of it.
func (f *rememberedFlag) trustedValues(saved journal.Flag, h history) []string {
	own := h.local.flags[f.Name].Values
	switch {
	case f.Name == commandFlag:
		checks := h.local.checks(saved.Local)
		f.localKey, f.dir = saved.Local, checks.Dir
		return checks.Values
	case !f.choosesProgram():
		return saved.Values
	case f.hasLocalDefault() && len(h.starts) > 0, f.isPath() && saved.Name != "", slices.Equal(own, saved.Values): // paths differ between machines
		return own
	}
	return nil
}

// confirmForeign asks whether the flags that the run had on another machine shall be used on this one.
func (m *flagMemory) confirmForeign(ctx context.Context, s console.Streams) error {
	args := m.foreignArgs()
	if args.IsZero() {
		return nil
	}
	fmt.Fprintf(s.Err, "According to the state store, the run had: %s\n", args)
	if agreed, err := confirm(ctx, s, "These flags choose what Muster runs. Use them on this machine?"); !agreed {
		return err
	}
	for _, f := range m.flags {
		if len(f.foreign) == 0 {
			continue
		}
		if err := f.restoreTo(f.foreign); err != nil {
			return err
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
		f.Changed, f.restored, f.lost, f.dir = false, false, false, ""
	}
	return err
}

// checkComplete refuses to go on without a flag that the run had, such as one of its checks.
func (m *flagMemory) checkComplete() error {
	if args := m.foreignArgs(); !args.IsZero() {
		return console.Usagef("according to the state store, the run had %s; such flags choose what Muster runs, so check them and pass them again", args)
	}
	for _, f := range m.flags {
		if f.lost {
			return console.Usagef("the run had --%s, which is not stored in the state store because it may contain a secret; pass it again, or --%[1]s= to continue without it", f.Name)
		}
	}
	return nil
}

func (m *flagMemory) named(name string) *rememberedFlag {
	return m.flags[slices.IndexFunc(m.flags, func(f *rememberedFlag) bool { return f.Name == name })]
}

// save returns the flags for the journal, and stores in local those that choose a program.
func (m *flagMemory) save(local localFlags) (all []journal.Flag) {
	own := make(map[string]localFlag)
	for _, f := range m.flags {
		saved := journal.Flag{Name: f.Name, Values: f.values()}
		switch {
		case len(saved.Values) == 0:
			own[f.Name] = localFlag{}
			continue
		case !f.isPath() && slices.ContainsFunc(saved.Values, func(v string) bool { return redact.FlagMayHaveSecret(f.usagePlaceholder(), v) }):
			f.lost, saved.Values = true, nil
		case f.Name == commandFlag:
			if !f.restored {
				f.localKey = rand.Text()
			}
			dir, _ := filepath.Abs(f.dir) // without a working directory, no relative path works
			own[f.localKey] = localFlag{saved.Values, dir}
			saved.Values, saved.Local = nil, f.localKey
		case f.choosesProgram():
			own[f.Name] = localFlag{Values: saved.Values}
		}
		all = append(all, saved)
	}
	if m.unsaved = local.update(own) != nil; m.unsaved && len(m.named(commandFlag).values()) > 0 {
		m.named(commandFlag).lost = true
	}
	return all
}

// args returns the flags for a printed command. A value that the operator has to fill in has its name from the usage. With short
// it leaves out what the command remembers.
func (m *flagMemory) args(short bool) (args shell.Line) {
	for _, f := range m.flags {
		switch {
		case f.lost:
			args = args.Add("--%s %s", f.Name, strings.ToUpper(f.usagePlaceholder()))
		case f.Name == commandFlag: // it is restored
		case !short, m.unsaved && f.choosesProgram():
			args = args.Add("%s", f.format(f.values()))
		}
	}
	return args
}

// foreignArgs returns the flags that the run needs, and that only the journal has. They are for reading, not for a command.
func (m *flagMemory) foreignArgs() (args shell.Line) {
	for _, f := range m.flags {
		args = args.Add("%s", f.format(f.foreign))
	}
	return args
}

// describeRestored returns the flags that were restored, except the context, which is announced once it is verified.
func (m *flagMemory) describeRestored() string {
	var all []string
	for _, f := range m.flags {
		switch {
		case !f.restored, f.Name == "context":
		case f.Name == commandFlag:
			names := lists.Map(f.values(), func(check string) string { name, _, _ := strings.Cut(check, "="); return name })
			all = append(all, console.Cell(fmt.Sprintf("--%s (%s, in %s)", f.Name, strings.Join(names, ", "), cmp.Or(f.dir, "this directory"))))
		default:
			all = append(all, f.format(f.values()).String())
		}
	}
	return strings.Join(all, " ")
}

// format returns the flag with each of some values, as it is typed.
func (f *rememberedFlag) format(values []string) (args shell.Line) {
	for _, v := range values {
		if f.NoOptDefVal != "" {
			args = args.Add("--%s=%s", f.Name, v)
		} else {
			args = args.Add("--%s %s", f.Name, v)
		}
	}
	return args
}

func (f *rememberedFlag) usagePlaceholder() string {
	name, _ := pflag.UnquoteUsage(f.Flag)
	return name
}

func (f *rememberedFlag) isPath() bool {
	kind := f.usagePlaceholder()
	return kind == "file" || kind == "directory" || kind == "binary"
}

// choosesProgram reports whether the flag decides what runs, on this machine or in the cluster. A kubeconfig can name a
// credential plugin, and a directory has Terraform's providers.
func (f *rememberedFlag) choosesProgram() bool {
	return f.isPath() || slices.Contains([]string{"image", "URL", "hash"}, f.usagePlaceholder())
}

// hasLocalDefault reports whether a run can go on with whatever this machine has in the flag's place.
func (f *rememberedFlag) hasLocalDefault() bool {
	return slices.Contains([]string{kopsFlag, kopsBeforeFlag, "kubeconfig", "probe-image"}, f.Name)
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

func (f *rememberedFlag) restoreTo(values []string) (err error) {
	if list, ok := f.Value.(pflag.SliceValue); ok {
		err = list.Replace(values)
	} else {
		err = f.Value.Set(values[0])
	}
	if err != nil {
		return console.Usagef("--%s from the run's journal: %w; pass the flag again", f.Name, err)
	}
	f.restored, f.lost, f.foreign = true, false, nil
	return nil
}

// isMissingFile reports whether a value names a file that does not exist. A directory may be written later.
func (f *rememberedFlag) isMissingFile(value string) bool {
	if !f.isPath() || f.usagePlaceholder() == "directory" || !filepath.IsAbs(value) {
		return false
	}
	_, err := os.Stat(value)
	return errors.Is(err, fs.ErrNotExist)
}
