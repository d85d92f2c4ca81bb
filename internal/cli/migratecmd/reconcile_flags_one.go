package migratecmd

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/pflag"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/shell"
)

// A rememberedFlag is one flag of a [flagMemory].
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
