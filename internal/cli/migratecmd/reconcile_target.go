package migratecmd

import (
	"context"
	"errors"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/rehearse/labctl"
)

// runFlags name the cluster whose plan is carried out: one in a state store, or
// a lab, which has a store of its own.
type runFlags struct {
	statestore.Flags
	dir string
	// resumeArgs are the flags that a printed command needs to resume the run; see [flagMemory.args].
	resumeArgs string
}

func (f *runFlags) AddTo(cmd *cobra.Command) {
	f.Flags.AddTo(cmd)
	cmd.Flags().StringVar(&f.dir, "dir", "", "the lab's `directory`, for a plan that runs on a lab")
}

// resolve finds out which cluster in which store is meant.
func (f *runFlags) resolve(cmd *cobra.Command, args []string) error {
	if f.dir == "" {
		return f.ParseName(cmd, args)
	}
	if len(args) > 0 {
		return console.Usagef("%s: --dir already identifies the lab's cluster; leave out %q", cmd.CommandPath(), args[0])
	}
	dir, err := filepath.Abs(f.dir)
	if err != nil {
		return err
	}
	name := labctl.StoredCluster(dir)
	switch st, err := (labctl.Client{Dir: dir}).Outline(cmd.Context()); {
	case err == nil:
		name = st.Cluster
	case name != "": // the journal outlives the lab
	case errors.Is(err, labctl.ErrNoLab):
		return console.Usagef("%w --dir %s", err, f.dir)
	default:
		return err
	}
	f.dir, f.Name, f.State = dir, name, "file://"+labctl.StoreDir(dir)
	return os.MkdirAll(labctl.StoreDir(dir), 0o755)
}

// Args returns the arguments that name the same cluster in another command.
func (f *runFlags) Args() string {
	if f.dir != "" {
		return "--dir " + console.Quote(f.dir)
	}
	return f.Flags.Args()
}

// current reads the run under way, or else the last one.
func (f *runFlags) current(ctx context.Context, st store.Store) (reconcile.Record, error) {
	ctx, cancel := context.WithTimeout(ctx, statestore.Timeout)
	defer cancel()
	r, err := reconcile.Current(ctx, st, f.Name)
	if errors.Is(err, reconcile.ErrNoRun) {
		return r, console.Usagef("%s has no run yet; make a plan with muster plan, and start it with muster reconcile --plan FILE", f.Name)
	}
	return r, err
}
