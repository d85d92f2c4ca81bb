package migratecmd

import (
	"context"
	"errors"
	"os"
	"time"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	cloudopen "github.com/muster-dev/muster/internal/cluster/cloud/open"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/runstate"
)

// While the API is down, every view says why, shows the successors, and ends with one command.

func addOutageRows(rows *runstate.Rows, o journal.Outage) {
	rows.Add("Outage", o.Headline())
	rows.Add("Successor", o.Details()...)
}

// addOutageCommand adds the command that brings the API back: the rollback if that is due, and otherwise the run itself.
func (f *runFlags) addOutageCommand(rows *runstate.Rows, d journal.Direction, rollBack bool) {
	if d == journal.Forward && rollBack {
		rows.AddCommands("roll back", f.commands().Rollback().Add("--yes"))
		return
	}
	rows.AddCommands("resume", f.resumeCommand(d))
}

// describeOutage returns the last lines of a run that has ended while the API is down.
func (o *reconcileOptions) describeOutage(r reconcile.Result, cfg reconcile.Config) string {
	var rows runstate.Rows
	addOutageRows(&rows, *r.Outage)
	rows = append(rows, "")
	o.addOutageCommand(&rows, cfg.Direction, r.CanRollBack && r.Outage.IsOverdue(time.Now()))
	return rows.String()
}

// addOutage adds the rows of a status during an outage.
func (v statusView) addOutage(rows *runstate.Rows) {
	rows.Add("Current", console.Cell(v.Step))
	if v.Reason != "" {
		rows.Add("Reason", console.Cell(v.Reason))
	}
	addOutageRows(rows, *v.Outage)
	*rows = append(*rows, "")
	direction, overdue := v.at.status.Pass.Direction, v.Outage.IsOverdue(v.AsOf)
	rollback, offered := v.availableRollback()
	switch {
	case v.hasLiveOwner() && (direction != journal.Forward || !overdue):
		rows.AddCommands("follow", v.at.hints.Status())
		return
	case v.hasLiveOwner():
		rows.Add("first", "interrupt the process")
	case v.hasStaleLock():
		rows.AddCommands("first", v.flags.unlockCommand())
	}
	v.flags.addOutageCommand(rows, direction, overdue && offered && len(rollback.Steps) > 0)
}

// refreshOutage replaces what the journal says about the successors by what the cloud shows now, and returns nil if the outage has
// ended. If the cloud cannot be observed it only warns.
func (f *runFlags) refreshOutage(ctx context.Context, s console.Streams, outage journal.Outage) *journal.Outage {
	ctx, cancel := context.WithTimeout(ctx, statestore.CloudTimeout)
	defer cancel()
	switch seen, diagnostics, err := f.observeControlPlane(ctx, s); {
	case err != nil:
		console.Warnf(s.Err, "the control plane could not be observed: %s", humanize.Line(err.Error()))
	case seen.ControlPlaneWorks():
		return nil
	default:
		outage.Observe(seen.DescribeControlPlane(ctx, diagnostics), time.Now())
	}
	return &outage
}

func (f *runFlags) observeControlPlane(ctx context.Context, s console.Streams) (*observe.Cluster, observe.Diagnostics, error) {
	st, err := f.Open(ctx, s)
	if err != nil {
		return nil, nil, err
	}
	seen, err := readStoredCluster(ctx, st, f.Name)
	if err != nil {
		return nil, nil, err
	}
	provider, err := cloudopen.Provider(ctx, seen.Spec, cloudopen.Config{Getenv: os.Getenv, Timeout: statestore.CloudTimeout})
	if err != nil {
		return nil, nil, err
	}
	if err := seen.Observe(ctx, provider); err != nil {
		return nil, nil, err
	}
	if seen.Cloud == nil {
		return nil, nil, errors.New(seen.CloudError)
	}
	if seen.Spec.Cloud != cluster.AWS {
		return seen, nil, nil
	}
	operator, err := aws.NewOperator(ctx, aws.Config{Cluster: f.Name, Region: seen.Spec.AWSRegion()})
	return seen, operator, err
}
