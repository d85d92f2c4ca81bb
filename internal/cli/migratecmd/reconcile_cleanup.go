package migratecmd

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
)

// cleanupOptions are the flags of muster reconcile cleanup.
type cleanupOptions struct {
	runFlags
	yes     bool
	options runner.Options
}

func newReconcileCleanup(s console.Streams) *cobra.Command {
	var o cleanupOptions
	cmd := &cobra.Command{
		Use:   "cleanup NAME [--yes]",
		Short: "Put back the pods that a killed run has left outside their ReplicaSets",
		Long: `A run takes a pod out of its ReplicaSet, so that the next pod starts while the old one
still serves. If Muster dies then, no rollout and no scale-down ends that pod.

cleanup puts such pods back, and each ReplicaSet deletes the pods that it has too many
of, beginning with those that are not ready. cleanup also deletes Muster's trial pods,
and removes Muster's taint from the nodes. It does not continue the run, which you can
continue or roll back later. Without --yes it is a dry run.

  muster reconcile cleanup atlas.k8s.local --yes

` + console.ExitCodes,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.Resolve(cmd, args); err != nil {
				return err
			}
			return o.cleanUp(cmd.Context(), s)
		},
	}

	o.Flags.AddTo(cmd)
	cmd.Flags().BoolVar(&o.yes, "yes", false, "make the changes")
	cmd.Flags().StringVar(&o.options.Kubeconfig, "kubeconfig", "", "kubeconfig `file` of the cluster (default: the run's, else $KUBECONFIG, else ~/.kube/config)")
	cmd.Flags().StringVar(&o.options.Context, contextFlag, "", "`name` of the kubeconfig's context (default: one that leads to the cluster)")
	return cmd
}

func (o *cleanupOptions) cleanUp(ctx context.Context, s console.Streams) error {
	at, err := o.readRunState(ctx, s)
	if err != nil {
		return err
	}
	if at.status.Lock.Alive(time.Now()) {
		return o.adviseOnLock(&lock.HeldError{State: at.status.Lock})
	}

	left, err := at.record.Leftovers(ctx, at.store)
	if err != nil {
		return fmt.Errorf("read %s of run %s: %w", runstate.EvictionsName, at.record.ID, err)
	}

	if n := at.status.ExtraInstances; n > 0 {
		console.Warnf(s.Err, "the run may have left %s, and a cleanup terminates none; see: %s", humanize.Count(n, "extra instance"), at.hints.Status())
	}

	changes := describeCleanup(left)
	if changes == "" {
		_, err = fmt.Fprintf(s.Out, "Run %s has left no pod and no taint to clean up.\n", at.record.ID)
		return err
	}
	if !o.yes {
		_, err = fmt.Fprintf(s.Out, "Dry run. The cleanup would:\n%s\nNothing was changed. To clean up, add --yes.\n", changes)
		return err
	}

	say := func(line string) { fmt.Fprintln(s.Err, line) }
	if err := runner.CleanUp(ctx, o.request(at), runner.BackendsOf(ctx), say); err != nil {
		return o.adviseOnLock(err)
	}

	_, err = fmt.Fprintf(s.Out, "Cleaned up: no pod of run %s is outside its ReplicaSet, and its trial pods are deleted.\nThe run is still unfinished. To see how to go on: %s\n",
		at.record.ID, at.hints.Status())
	return err
}

// request prefers the run's own kubeconfig and context, unless the operator has named others.
func (o *cleanupOptions) request(at runState) runner.Request {
	options := o.options
	if options.Kubeconfig == "" {
		options.Kubeconfig = at.kubectl.Kubeconfig
	}
	if options.Context == "" {
		options.Context, options.Remembered.Context = at.kubectl.Context, true
	}

	return runner.Request{
		History: at.history, Store: at.store, State: o.State, Shell: o.Shell(),
		Direction: at.status.Pass.Direction, Owner: lock.Self(), Options: options,
	}
}

// describeCleanup returns a line for each kind of change; empty if nothing is left.
func describeCleanup(left runstate.Leftovers) string {
	var lines []string
	if len(left.Released) > 0 {
		lines = append(lines, "  put these pods back into their ReplicaSets: "+humanize.FirstFew(left.Released, ", "))
	}
	if len(left.Trials) > 0 {
		lines = append(lines, "  delete these trial pods: "+humanize.FirstFew(left.Trials, ", "))
	}
	if left.NodesClosed {
		lines = append(lines, "  remove the taint "+runstate.ClosedTaint+" from the nodes")
	}

	return strings.Join(lines, "\n")
}
