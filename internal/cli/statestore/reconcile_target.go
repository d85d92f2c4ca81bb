package statestore

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/rehearse/labctl"
	"github.com/muster-dev/muster/internal/shell"
)

// RunTarget names the cluster whose plan is carried out: one in a state store, or
// a lab, which has a store of its own.
type RunTarget struct {
	Flags
	Dir string
}

// AddTo adds the flags that identify a cluster to a command: --state, --name, and --dir for a lab (simulated cluster).
func (f *RunTarget) AddTo(cmd *cobra.Command) {
	f.Flags.AddTo(cmd)
	cmd.Flags().StringVar(&f.Dir, "dir", "", "the lab's `directory`, for a plan that runs on a lab")
}

// Resolve sets the cluster's name and state store from the arguments, or from the lab (simulated cluster) in --dir.
func (f *RunTarget) Resolve(cmd *cobra.Command, args []string) error {
	if f.Dir == "" {
		return f.ParseName(cmd, args)
	}
	if len(args) > 0 {
		return console.Usagef("%s: --dir already identifies the lab's cluster; leave out %q", cmd.CommandPath(), args[0])
	}
	dir, err := filepath.Abs(f.Dir)
	if err != nil {
		return err
	}
	name := labctl.StoredCluster(dir)
	switch st, err := (labctl.Client{Dir: dir}).BriefStatus(cmd.Context()); {
	case err == nil:
		name = st.Cluster
	case name != "": // the journal outlives the lab
	case errors.Is(err, labctl.ErrNoLab):
		return console.Usagef("%w %s", err, f.Shell().Args())
	default:
		return err
	}
	f.Dir, f.Name, f.State = dir, name, "file://"+labctl.StoreDir(dir)
	return os.MkdirAll(labctl.StoreDir(dir), 0o755)
}

// Shell is [Flags.Shell], or names the lab.
func (f *RunTarget) Shell() shell.Target {
	t := f.Flags.Shell()
	t.Lab = f.Dir
	return t
}

// StartCommand returns the command that starts a run.
func (f *RunTarget) StartCommand() shell.Line {
	if f.Dir != "" {
		return f.Shell().Muster("reconcile lab").Add("--plan FILE")
	}
	return f.Shell().Muster("migrate")
}

// Current reads the run under way, or else the last one.
func (f *RunTarget) Current(ctx context.Context, st store.Store) (runstate.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	r, err := runstate.Current(ctx, st, f.Name)
	if errors.Is(err, runstate.ErrNoRun) {
		if unknown := f.checkNameIsListed(ctx, st); unknown != nil && f.Dir == "" {
			return r, unknown
		}
		return r, console.Usagef("%s %w; start one with: %s", f.Name, err, f.StartCommand())
	}
	return r, err
}

// Entries reads the journal of the named migration run; if run is empty, that of the current or last one.
func (f *RunTarget) Entries(ctx context.Context, st store.Store, run string) (runstate.Record, error) {
	if run == "" {
		return f.Current(ctx, st)
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	r, err := runstate.Read(ctx, st, f.Name, run)
	if errors.Is(err, store.ErrNotFound) {
		names, _ := runstate.Runs(ctx, st, f.Name)
		return r, console.Usagef("--run %q: %s has no such run; its runs: %s", run, f.Name, console.OrNone(names))
	}
	return r, err
}
