package migratecmd

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/muster-dev/muster/internal/cli/cmdflags"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/question"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/migrate/tool/redact"
	"github.com/muster-dev/muster/internal/shell"
)

// flagMemory has the [settings] that are in effect: those of the command line, and for the others what the run last had, so that a
// resume without them behaves like the start. [flagKinds] says which are remembered, and how.
//
// Whoever can write to the state store must not be able to choose what runs. So a flag that names a program, or something that
// leads to one, takes its value from [localFlags]. The journal's value is only shown.
type flagMemory struct {
	settings
	flags []*rememberedFlag
	// unsaved means that the user's cache could not be written.
	unsaved bool
}

// history is that of a run, with the flags that it had on this machine.
type history struct {
	runner.History
	local localFlags
}

// hadFlag reports whether the last start in a direction had a flag.
func (h history) hadFlag(name string, d journal.Direction) bool {
	return slices.ContainsFunc(h.LastIn(d).Flags, func(f journal.Flag) bool { return f.Name == name })
}

func withLocalFlags(h runner.History) history { return history{h, readLocalFlags(h.Plan)} }

// newFlagMemory returns the settings of a command whose flags have been parsed.
func newFlagMemory(cmd *cobra.Command) (*flagMemory, error) {
	m := new(flagMemory)
	add := func(addTo func(*cobra.Command), oneDirection bool) {
		known := new(cobra.Command)
		addTo(known)
		known.Flags().VisitAll(func(k *pflag.Flag) {
			if f := cmd.Flags().Lookup(k.Name); f != nil {
				m.flags = append(m.flags, &rememberedFlag{flag: f, kind: flagKinds[f.Name], oneDirection: oneDirection, values: cmdflags.Values(f), chosen: f.Changed})
			}
		})
	}

	add(new(settings).gates.AddTo, true)
	add(new(settings).addNotifyFlag, false)
	add(new(settings).addExecutorFlags, false)
	return m, m.update()
}

// update derives the settings from the flags' values.
func (m *flagMemory) update() error {
	values := make(map[string][]string)
	for _, f := range m.flags {
		values[f.flag.Name] = f.values
	}

	var now settings
	if err := cmdflags.Fill(now.addTo, values); err != nil {
		return console.Usagef("the run's journal has an invalid %w; pass the flag again", err)
	}

	now.Route = cmp.Or(m.Route, new(kube.Route))
	now.Remembered = runner.Remembered{Context: m.named(contextFlag).restored, Kops: m.named(kopsFlag).restored, KopsBefore: m.named(kopsBeforeFlag).restored}
	now.gates.Dir = m.named(commandFlag).dir
	m.settings = now

	return nil
}

// choose gives a flag the values that the operator has answered with, or that were found on this machine.
func (m *flagMemory) choose(name string, values ...string) error {
	f := m.named(name)
	f.values, f.chosen, f.restored = values, true, false
	return m.update()
}

// keepContext makes the context that was verified the one in effect.
func (m *flagMemory) keepContext(name string) error {
	if name != "" {
		m.named(contextFlag).values = []string{name}
	}
	return m.update()
}

// restore gives the flags that are not on the command line the values that the run last had. Warnings go to w.
func (m *flagMemory) restore(w io.Writer, h history, d journal.Direction) error {
	for _, f := range m.remembered() {
		if f.chosen || f.restored {
			continue
		}

		from := h.Last()
		if f.oneDirection {
			from = h.LastIn(d)
		}

		var saved journal.Flag
		if i := slices.IndexFunc(from.Flags, func(r journal.Flag) bool { return r.Name == f.flag.Name }); i >= 0 {
			saved = from.Flags[i]
		}

		values := f.trustedValues(saved, h)
		switch {
		case len(values) > 0 && f.isMissingFile(values[0]):
			console.Warnf(w, "the run had --%s %s, which no longer exists; using the default", f.flag.Name, console.Cell(values[0]))
		case len(values) > 0:
			f.restoreTo(values)
		case saved.Name == "" && f.flag.Name == commandFlag && d == journal.Back && h.hadFlag(commandFlag, journal.Forward):
			console.Warnf(w, "the migration's --%s does not apply to its rollback; if it has to prepare nodes, pass it to muster rollback", commandFlag)
		case saved.Name == "": // the run did not have the flag
		case f.flag.Name == notifyFlag: // which protects nothing, so the run goes on
			console.Warnf(w, "the run had --%s, which is not stored in the state store; pass it again to be notified", notifyFlag)
		case f.hasLocalDefault():
			console.Warnf(w, "the run had %s, but not on this machine; using the default", formatFlag(f.flag, saved.Values))
		default:
			if f.kind != commandLine {
				f.foreign = saved.Values
			}
			f.lost = from.Direction == d || len(f.foreign) > 0
		}
	}

	return m.update()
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
		if len(f.foreign) > 0 {
			f.restoreTo(f.foreign)
		}
	}

	return m.update()
}

// changeDirection drops the flags that are not carried over, for a process that goes on in another direction.
func (m *flagMemory) changeDirection() error {
	for _, f := range m.flags {
		if f.oneDirection {
			*f = rememberedFlag{flag: f.flag, kind: f.kind, oneDirection: true}
		}
	}
	return m.update()
}

// checkComplete refuses to go on without a flag that the run had, such as one of its checks.
func (m *flagMemory) checkComplete() error {
	if args := m.foreignArgs(); !args.IsZero() {
		return console.Usagef("according to the state store, the run had %s; such flags choose what Muster runs, so check them and pass them again", args)
	}

	for _, f := range m.flags {
		if f.lost && len(f.values) == 0 && f.flag.Name != notifyFlag { // otherwise this process still has it
			return console.Usagef("the run had --%s, which is not stored in the state store because it may contain a secret; pass it again, or --%[1]s= to continue without it", f.flag.Name)
		}
	}

	return nil
}

// named returns a flag. One that the command lacks has no value.
func (m *flagMemory) named(name string) *rememberedFlag {
	f, _ := lists.Find(m.flags, func(f *rememberedFlag) bool { return f.flag.Name == name })
	return cmp.Or(f, new(rememberedFlag))
}

// remembered returns the flags that a run remembers.
func (m *flagMemory) remembered() []*rememberedFlag {
	return slices.DeleteFunc(slices.Clone(m.flags), func(f *rememberedFlag) bool { return f.kind == notRemembered })
}

// save returns the flags for the journal, and stores in local those that choose a program.
func (m *flagMemory) save(local localFlags) (all []journal.Flag) {
	own := make(map[string]localFlag)
	for _, f := range m.remembered() {
		saved := journal.Flag{Name: f.flag.Name, Values: f.portableValues()}
		switch {
		case len(saved.Values) == 0:
			own[f.flag.Name] = localFlag{}
			continue
		case !f.isPath() && slices.ContainsFunc(saved.Values, func(v string) bool { return redact.FlagMayHaveSecret(placeholder(f.flag), v) }):
			f.lost, saved.Values = true, nil
		case f.kind == commandLine:
			if !f.restored {
				f.localKey = rand.Text()
			}
			dir, _ := filepath.Abs(f.dir) // without a working directory, no relative path works
			own[f.localKey] = localFlag{saved.Values, dir}
			saved.Values, saved.Local = nil, f.localKey
		case f.choosesProgram():
			own[f.flag.Name] = localFlag{Values: saved.Values}
		}

		all = append(all, saved)
	}

	m.unsaved = local.update(own) != nil
	for _, f := range m.flags {
		if m.unsaved && f.kind == commandLine && len(f.values) > 0 {
			f.lost = true
		}
	}

	return all
}

// args returns the flags for a printed command. A value that the operator has to fill in has its name from the usage. With short
// it leaves out what the command remembers.
func (m *flagMemory) args(short bool) (args shell.Line) {
	for _, f := range m.remembered() {
		switch {
		case f.lost:
			args = args.Add("--%s %s", f.flag.Name, strings.ToUpper(placeholder(f.flag)))
		case f.kind == commandLine: // it is restored
		case !short, m.unsaved && f.choosesProgram():
			args = args.Add("%s", formatFlag(f.flag, f.portableValues()))
		}
	}

	return args
}

// foreignArgs returns the flags that the run needs, and that only the journal has. They are for reading, not for a command.
func (m *flagMemory) foreignArgs() (args shell.Line) {
	for _, f := range m.flags {
		args = args.Add("%s", formatFlag(f.flag, f.foreign))
	}
	return args
}

// describeRestored returns the flags that were restored, except the context, which is announced once it is verified.
func (m *flagMemory) describeRestored() string {
	var all []string
	for _, f := range m.flags {
		switch {
		case !f.restored, f.flag.Name == contextFlag:
			continue
		case f.flag.Name == notifyFlag: // an argument may be a secret
			program, _, _ := strings.Cut(strings.TrimSpace(f.values[0]), " ")
			all = append(all, console.Cell(fmt.Sprintf("--%s (%s, in %s)", f.flag.Name, program, cmp.Or(f.dir, "this directory"))))
		case f.kind == commandLine:
			names := lists.Map(f.portableValues(), func(check string) string { name, _, _ := strings.Cut(check, "="); return name })
			all = append(all, console.Cell(fmt.Sprintf("--%s (%s, in %s)", f.flag.Name, strings.Join(names, ", "), cmp.Or(f.dir, "this directory"))))
		default:
			all = append(all, formatFlag(f.flag, f.portableValues()).String())
		}
	}

	return strings.Join(all, " ")
}
