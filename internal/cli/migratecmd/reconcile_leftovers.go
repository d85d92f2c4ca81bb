package migratecmd

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/observe/dependents"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/etcdpin"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
)

// leftovers is what remains of gossip in the cluster's API after a migration. A run names it and does not delete it: nothing
// shows whether a workload resolves one of the Services.
type leftovers struct {
	Found []audit.Leftover `json:"leftovers,omitempty"`
	// Unknown is why not all could be read.
	Unknown string `json:"leftoversUnknown,omitempty"`
}

// leftoversTimeout bounds the search for leftovers.
const leftoversTimeout = 30 * time.Second

// findGossipLeftovers looks for leftovers if a run has completed the migration of a real cluster to DNS mode None.
func (o *reconcileOptions) findGossipLeftovers(ctx context.Context, r reconcile.Result, p plan.Problem) (l leftovers) {
	hasLeftGossip := r.Ended == runstate.EndedDone && p.To == cluster.None
	if !hasLeftGossip || p.Via == plan.Lab {
		return l
	}

	ctx, cancel := context.WithTimeout(ctx, leftoversTimeout)
	defer cancel()

	api, err := kube.Open(o.api(ctx))
	if err == nil {
		defer api.Close()
		l.Found, err = dependents.Leftovers(ctx, api)
	}

	if err != nil {
		l.Unknown = humanize.Line(err.Error())
	}

	return l
}

// printGossipLeftovers prints each leftover with the command that removes it.
func (o *reconcileOptions) printGossipLeftovers(w io.Writer, l leftovers) {
	if len(l.Found) > 0 {
		fmt.Fprintln(w, "left over from gossip; kOps no longer uses these, so remove them unless your own workloads do:")
	}

	for _, found := range l.Found {
		fmt.Fprintf(w, "  %s\n    %s\n", found.Object, found.RemovalAdvice(o.verifiedShell()))
	}

	if l.Unknown != "" {
		fmt.Fprintf(w, "could not check for leftovers of gossip (muster explain MU329): %s\n", l.Unknown)
	}
}

// remindOfKeptNodes names the nodes that kOps would replace after a whole rollback. A migration to None leaves none, and one to hybrid says
// that it has kept the control plane.
func remindOfKeptNodes(ctx context.Context, w io.Writer, result reconcile.Result, r *runner.Runner) {
	if result.Ended != runstate.EndedRolledBack || r.Config().To > 0 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, leftoversTimeout)
	defer cancel()

	if kept := r.DescribeKeptNodes(ctx); kept != "" {
		fmt.Fprintln(w, kept)
	}
}

// remindOfEtcdPin says so if a run that is over has left the version of etcd pinned: one to hybrid, or an aborted one.
func (o *reconcileOptions) remindOfEtcdPin(ctx context.Context, w io.Writer, r reconcile.Result, st store.Store) {
	if reconcile.DescribeOver(r.Ended) == "" {
		return
	}
	if notice := o.describeEtcdPin(ctx, st); notice != "" {
		fmt.Fprintln(w, notice)
	}
}

// describeEtcdPin returns "" unless the version of etcd is pinned.
func (o *reconcileOptions) describeEtcdPin(ctx context.Context, st store.Store) string {
	ctx, cancel := context.WithTimeout(ctx, leftoversTimeout)
	defer cancel()
	config, _ := st.Get(ctx, store.Paths(o.Name).Config()) // the run has just read it, and has logged the pin
	return etcdpin.Notice(config.Data)
}
