package migratecmd

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/pflag"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/shell"
)

// A flagKind says where a resumed run may take a flag's value from.
type flagKind int

const (
	// notRemembered is the kind of every flag that [flagKinds] lacks, such as one that is a statement about one moment.
	notRemembered flagKind = iota
	// fromJournal values cannot choose a program, so the journal's are used.
	fromJournal
	// commandLine values are not in the journal at all, since nothing tells whether an argument is a secret.
	commandLine

	// The remaining kinds decide what runs, on this machine or in the cluster. A kubeconfig can name a credential plugin, and a
	// directory has Terraform's providers.
	artifact // an image, or the URL or hash of a binary
	filePath
	directoryPath
	binaryPath // or a name in PATH
)

// flagKinds has the flags that a run remembers.
var flagKinds = map[string]flagKind{
	kopsFlag: binaryPath, kopsBeforeFlag: binaryPath, terraformFlag: binaryPath,
	"kubeconfig": filePath, "target-dir": directoryPath, "terraform-root": directoryPath,
	"probe-image": artifact, "agent-image": artifact, "agent-url": artifact, "agent-sha256": artifact, "agent-mirror": artifact,
	commandFlag: commandLine, notifyFlag: commandLine,
	contextFlag: fromJournal, overridesFlag: fromJournal, "terraform-module": fromJournal, "cloud-init": fromJournal, "ignore-pod": fromJournal,
	"interval": fromJournal, "probe-interval": fromJournal, "min-ready": fromJournal, "post-drain-delay": fromJournal,
	"join-timeout": fromJournal, "drain-timeout": fromJournal, "apply-timeout": fromJournal, "max-api-outage": fromJournal,
	"gate-prometheus": fromJournal, "gate-timeout": fromJournal,
}

// A rememberedFlag is one flag of a [flagMemory].
type rememberedFlag struct {
	flag *pflag.Flag // of the command; it is only read
	kind flagKind
	// oneDirection means that it is not carried over to another direction: a check that stopped a migration must not also
	// stop its rollback.
	oneDirection bool

	values   []string // in effect; none for the default
	chosen   bool     // they are from the command line, an answer or a search of this machine
	restored bool     // they are from an earlier start
	lost     bool     // the run had it, and it has to be passed again
	// foreign are the journal's values of a flag that was not given on this machine; none if they may contain a secret.
	foreign []string
	// localKey and dir are those of a commandLine: its key in [localFlags], and the directory in which it was given.
	localKey, dir string
}

// trustedValues returns the values that a flag may take without a question. saved is what the journal has of it.
func (f *rememberedFlag) trustedValues(saved journal.Flag, h history) []string {
	own := h.local.flags[f.flag.Name].Values
	switch {
	case f.kind == fromJournal:
		return saved.Values
	case f.kind == commandLine:
		checks := h.local.checks(saved.Local)
		f.localKey, f.dir = saved.Local, checks.Dir
		return checks.Values
	case f.hasLocalDefault() && len(h.Starts) > 0, f.isPath() && saved.Name != "", slices.Equal(own, saved.Values): // paths differ between machines
		return own
	}

	return nil
}

// formatFlag returns a flag with each of some values, as it is typed.
func formatFlag(f *pflag.Flag, values []string) (args shell.Line) {
	for _, v := range values {
		if f.NoOptDefVal != "" {
			args = args.Add("--%s=%s", f.Name, v)
		} else {
			args = args.Add("--%s %s", f.Name, v)
		}
	}

	return args
}

// placeholder returns the name that a flag's usage gives to its value.
func placeholder(f *pflag.Flag) string {
	name, _ := pflag.UnquoteUsage(f)
	return name
}

func (f *rememberedFlag) isPath() bool {
	return f.kind == filePath || f.kind == directoryPath || f.kind == binaryPath
}

func (f *rememberedFlag) choosesProgram() bool { return f.isPath() || f.kind == artifact }

// hasLocalDefault reports whether a run can go on with whatever this machine has in the flag's place.
func (f *rememberedFlag) hasLocalDefault() bool {
	return slices.Contains([]string{kopsFlag, kopsBeforeFlag, "kubeconfig", "probe-image"}, f.flag.Name)
}

// portableValues returns the values as they hold in any directory. Paths are absolute, except a binary that is looked up in PATH.
func (f *rememberedFlag) portableValues() []string {
	return lists.Map(f.values, func(v string) string {
		isInPath := f.kind == binaryPath && filepath.Base(v) == v
		if abs, err := filepath.Abs(v); err == nil && f.isPath() && !isInPath {
			return abs
		}
		return v
	})
}

func (f *rememberedFlag) restoreTo(values []string) {
	f.values, f.restored, f.lost, f.foreign = values, true, false, nil
}

// isMissingFile reports whether a value names a file that does not exist. A directory may be written later.
func (f *rememberedFlag) isMissingFile(value string) bool {
	namesFile := f.isPath() && f.kind != directoryPath
	if !namesFile || !filepath.IsAbs(value) {
		return false
	}
	_, err := os.Stat(value)
	return errors.Is(err, fs.ErrNotExist)
}
