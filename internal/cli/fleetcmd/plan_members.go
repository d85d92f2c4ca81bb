package fleetcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/fleet/inventory"
	"github.com/muster-dev/muster/internal/fleet/wave"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/node/daemon"
	"github.com/muster-dev/muster/internal/rehearse/labctl"
)

// candidates are the selected clusters that have to leave gossip.
type candidates struct {
	members []wave.Cluster
	leftOut []string // the clusters that cannot be migrated and why, one line each
}

func (c *candidates) excludeCluster(name, why string) { c.leftOut = append(c.leftOut, name+": "+why) }

// add includes a cluster if a fleet can run its plan, and otherwise records why not.
func (c *candidates) add(m wave.Cluster) {
	switch {
	case m.Plan.Refused != nil:
		c.excludeCluster(m.Name, m.Plan.Refused.Why)
	case m.Plan.Problem.WhyManual() != "":
		c.excludeCluster(m.Name, m.Plan.Problem.WhyManual())
	case len(m.Plan.Steps) == 0:
	case m.Plan.Problem.Via == plan.Terraform:
		c.excludeCluster(m.Name, "Terraform seems to manage it, and a fleet applies changes with kOps; run: "+(&statestore.Flags{Name: m.Name, State: m.State}).Shell().Muster("migrate").String())
	default:
		c.members = append(c.members, m)
	}
}

// newPlanFile returns a migration plan as it is saved, with muster's version and the observations it relies on.
func newPlanFile(p plan.Plan, facts []plan.Fact) plan.File {
	p.BinaryVersion = daemon.Version()
	return plan.NewFile(p, facts)
}

func (o *planOptions) planSelectedClusters(ctx context.Context, s console.Streams, patterns []string) (found candidates, err error) {
	if len(o.labs) == 0 {
		return o.planClustersInStateStores(ctx, s, patterns)
	}
	for _, dir := range o.labs {
		m, err := planLab(ctx, s, dir, o.ask)
		if err != nil {
			return found, err
		}
		found.add(m)
	}
	return found, nil
}

func (o *planOptions) planClustersInStateStores(ctx context.Context, s console.Streams, patterns []string) (found candidates, err error) {
	cfg, err := o.selection.open(ctx, s, patterns)
	if err != nil {
		return found, err
	}
	type place struct{ store, name string }
	plans := make(map[place]plan.File)
	cfg.Ask = o.ask
	cfg.Planned = func(r inventory.Row, p plan.Plan, facts []plan.Fact) {
		plans[place{r.Store, r.Name}] = newPlanFile(p, facts)
	}
	rows, err := inventory.Take(ctx, cfg)
	if err != nil {
		return found, err
	}
	for _, r := range rows {
		st := cfg.Stores[slices.IndexFunc(cfg.Stores, func(st store.Store) bool { return st.URL() == r.Store })]
		switch r.Status {
		case inventory.Ready:
		case inventory.ReadyToMigrate, inventory.InProgress:
			if err := checkIdle(ctx, st, r.Name); err != nil {
				found.excludeCluster(r.Name, err.Error())
			} else {
				found.add(wave.Cluster{Name: r.Name, State: r.Store, Plan: plans[place{r.Store, r.Name}]})
			}
		default:
			found.excludeCluster(cmp.Or(r.Name, r.Store), r.Blocker)
		}
	}
	return found, ctx.Err()
}

// checkIdle returns an error if a plan of the cluster is under way: a second one would be refused when its turn comes.
func checkIdle(ctx context.Context, st store.Store, name string) error {
	ctx, cancel := context.WithTimeout(ctx, statestore.Timeout)
	defer cancel()
	r, err := runstate.Current(ctx, st, name)
	if errors.Is(err, runstate.ErrNoRun) {
		return nil
	}
	if err != nil {
		return err
	}
	if at, err := r.Status(lock.State{}); err != nil || at.Over != "" {
		return err
	}
	return fmt.Errorf("run %s is not finished; see: %s", r.ID, (&statestore.Flags{Name: name, State: st.URL()}).Shell().Muster("status"))
}

// planLab plans the migration of the running simulated cluster in dir, by its manifest, as a member of a fleet.
func planLab(ctx context.Context, s console.Streams, dir string, ask plan.Options) (m wave.Cluster, err error) {
	if m.Lab, err = filepath.Abs(dir); err != nil {
		return m, err
	}
	lab, err := labctl.Client{Dir: m.Lab}.BriefStatus(ctx)
	if errors.Is(err, labctl.ErrNoLab) {
		return m, console.Usagef("--lab %s: %w", dir, err)
	}
	if err != nil {
		return m, err
	}
	manifest, err := s.ReadManifest(ctx, lab.Manifest)
	if err != nil {
		return m, err
	}
	ask.Via = plan.Lab
	found, err := plan.Find(ctx, problem.FromSpec(manifest.Spec, kops.AssumedRelease, ask))
	if err != nil {
		return m, err
	}
	m.Name, m.State = lab.Cluster, "file://"+labctl.StoreDir(m.Lab)
	m.Plan = newPlanFile(found, plan.ManifestFacts(m.Name, manifest.Data, kops.AssumedRelease.String()))
	return m, os.MkdirAll(labctl.StoreDir(m.Lab), 0o755)
}
