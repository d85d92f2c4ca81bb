package migratecmd

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/question"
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
			if f.Name != commandFlag {
				f.foreign = saved.Values
			}
			f.lost = from.Direction == d || len(f.foreign) > 0
		}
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
	if agreed, err := question.Confirm(ctx, s, "These flags choose what Muster runs. Use them on this machine?"); !agreed {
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
		if f.lost && len(f.values()) == 0 { // otherwise this process still has it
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
