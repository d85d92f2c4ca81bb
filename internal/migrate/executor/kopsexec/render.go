package kopsexec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/executor/terraformexec/tfbin"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

// updateTimeout bounds one kops update, which may wait for a load balancer.
const updateTimeout = 30 * time.Minute

func (e *Executor) runKops(ctx context.Context, args []string, logf func(string)) error {
	if e.Kops == nil {
		return e.noKopsError()
	}
	return e.storeFailureOutput(ctx, e.Kops.Run(ctx, args, logf))
}

// runOldKops runs the binary that managed the cluster before the migration.
func (e *Executor) runOldKops(ctx context.Context, args []string, logf func(string)) error {
	if e.OldKops == nil {
		return errNoOldKops
	}
	return e.storeFailureOutput(ctx, e.OldKops.Run(ctx, args, logf))
}

// oldKopsCommand returns what [Executor.runOldKops] runs, with a placeholder for a binary that a dry run does not have.
func (e *Executor) oldKopsCommand(args []string) string {
	return cmp.Or(e.OldKops, &kopsbin.Kops{Path: "OLD_KOPS"}).Command(args)
}

// storeFailureOutput stores the output of a failed kops or Terraform next to the journal, and adds its location to the
// error.
func (e *Executor) storeFailureOutput(ctx context.Context, err error) error {
	var command, output string
	var ofKops *kopsbin.RunError
	var ofTerraform *tfbin.RunError
	switch {
	case errors.As(err, &ofKops):
		command, output = ofKops.Command, ofKops.Output
	case errors.As(err, &ofTerraform):
		command, output = "terraform-"+ofTerraform.Command, ofTerraform.Output
	}
	if output == "" {
		return err
	}
	keeping, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer cancel()
	key := store.Paths(e.Problem.Cluster).Muster("kops", "failed-"+command+".log")
	if _, storeErr := e.Store.Put(keeping, key, []byte(output), store.Any); storeErr != nil {
		return err // its cause is in the error, and the rest was shown
	}
	return fmt.Errorf("%w; full output: %s", err, store.Where(e.Store, key))
}

// updateAction returns the action that runs the plan's kops command for a step.
func (e *Executor) updateAction(s plan.Planned, gates ...reconcile.Gate) reconcile.Action {
	args := e.Problem.Updates(s.ID)[0].Args(e.Problem.Cluster)
	a := reconcile.Action{ID: "update", What: s.Title, Commands: []string{e.Kops.Command(args)}, Timeout: updateTimeout, Gates: gates}
	a.Do = func(ctx context.Context, logf func(string)) error {
		return e.markDoneOnSuccess(s, e.runKops(ctx, args, logf))
	}
	return a
}

func (e *Executor) updateWorkerTemplatesActions(ctx context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
	if v, _ := checkWorkerTemplates(ctx, w); v == journal.Pass && e.isStepDoneInThisProcess(s.ID) && !w.includeDone {
		return nil, nil
	}
	return []reconcile.Action{e.updateAction(s, e.workerTemplatesGate(), e.newNodesJoinGate())}, nil
}

func (e *Executor) workerTemplatesGate() reconcile.Gate {
	return e.verdictGate("the workers' launch templates have IP addresses for the API", time.Minute, checkWorkerTemplates)
}

// checkWorkerTemplates checks that each worker group would boot from a list of addresses, without gossip.
func checkWorkerTemplates(_ context.Context, w snapshot) (journal.Verdict, string) {
	for _, g := range w.groups(cluster.RoleNode) {
		switch path := bootconfig.Path(g.Template.Boot); path {
		case cloud.BootAddresses:
		case cloud.BootUnknown:
			return journal.Unknown, "the user data of " + g.Name + " could not be read"
		default:
			return journal.Fail, fmt.Sprintf("the launch template of %s has no addresses (boot path: %s)", g.Name, path)
		}
		if len(g.Template.Boot.APIServerIPs) == 0 {
			return journal.Fail, "the launch template of " + g.Name + " has no address for the API server"
		}
		config, known := w.Configs[g.Name]
		switch {
		case w.Spec.UsesNoneDNS() && !known:
			return journal.Unknown, "the node configuration of " + g.Name + " could not be read"
		case w.Spec.UsesNoneDNS() && config.Gossip:
			return journal.Fail, "the node configuration of " + g.Name + " still uses gossip"
		}
	}
	return journal.Pass, "new workers do not need gossip to find the API"
}

// newNodesJoinGate is the check after each update. It covers every instance group, because kOps rewrites all IAM roles whichever groups
// an update is limited to.
func (e *Executor) newNodesJoinGate() reconcile.Gate {
	g := e.verdictGate("a new node would join", 5*time.Minute, func(ctx context.Context, w snapshot) (journal.Verdict, string) { return w.CheckNewNodesJoin(ctx) })
	g.NeedsAPI = true
	return g
}

func (e *Executor) updateControlPlaneTemplatesActions(ctx context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
	none, name := e.rendersNone(w, s), "the control plane's launch templates are from kOps 1.36"
	if none {
		name += " and do not use gossip"
	}
	rendered := func(_ context.Context, w snapshot) (journal.Verdict, string) {
		return checkControlPlaneTemplates(w, none)
	}
	if v, _ := rendered(ctx, w); v == journal.Pass && e.isStepDoneInThisProcess(s.ID) && !w.includeDone {
		return nil, nil
	}
	gates := []reconcile.Gate{e.verdictGate(name, time.Minute, rendered)}
	if e.updatesWorkers(s) {
		gates = append(gates, e.workerTemplatesGate())
	}
	return []reconcile.Action{e.updateAction(s, append(gates, e.newNodesJoinGate())...)}, nil
}

// checkControlPlaneTemplates checks that kOps 1.36 has rendered the control plane's launch templates and, if none is
// set, that they do not use gossip.
func checkControlPlaneTemplates(w snapshot, none bool) (journal.Verdict, string) {
	groups, old := w.groups(cluster.RoleControlPlane), problem.OldNodeupGroups(w.Spec, w.Cloud)
	for _, g := range groups {
		config, known := w.Configs[g.Name]
		switch {
		case !known:
			return journal.Unknown, "the node configuration of " + g.Name + " could not be read"
		case config.Gossip && none:
			return journal.Fail, "the node configuration of " + g.Name + " still uses gossip"
		case g.Template.Boot == nil:
			return journal.Unknown, "the user data of " + g.Name + " could not be read"
		}
		// OldNodeupGroups leaves out the groups that have their own instance profile.
		if r, err := kops.ParseRelease(cmp.Or(g.Template.Boot.KopsVersion, w.Version)); err == nil && r.Has(kops.OldNodeup) {
			old = append(old, g)
		}
	}
	if len(old) > 0 {
		return journal.Fail, "the launch template of " + old[0].Name + " does not run nodeup of kOps 1.36"
	}
	return journal.Pass, "in " + humanize.Count(len(groups), "instance group")
}

// restoreTemplates returns the update of a rollback: the kOps that created the cluster applies
// the original spec.
func (e *Executor) restoreTemplates(role cluster.Role) actionsFunc {
	return func(_ context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
		if e.isStepDoneInThisProcess(s.ID) && !w.includeDone {
			return nil, nil
		}
		updates := e.Problem.Updates(s.ID)
		check := "the workers' launch templates use the original DNS mode"
		if role == cluster.RoleControlPlane {
			check = "the control plane's launch templates use the original DNS mode"
		}
		return []reconcile.Action{{
			ID: "restore", What: s.Title, Timeout: updateTimeout,
			Commands: lists.Map(updates, func(u plan.Update) string { return e.oldKopsCommand(u.Args(e.Problem.Cluster)) }),
			Do: func(ctx context.Context, logf func(string)) error {
				for _, u := range updates {
					if err := e.runRestore(ctx, u, logf); err != nil {
						return err
					}
				}
				return e.markDoneOnSuccess(s, e.restoreCrossZone(ctx, w, logf))
			},
			Gates: []reconcile.Gate{
				e.verdictGate(check, time.Minute, func(_ context.Context, w snapshot) (journal.Verdict, string) { return e.checkRestored(w, role) }),
				e.newNodesJoinGate(),
			},
		}}, nil
	}
}

// runRestore runs an update with the previous kOps. Only the control plane's is limited.
func (e *Executor) runRestore(ctx context.Context, u plan.Update, logf func(string)) error {
	run := func() error { return e.runOldKops(ctx, u.Args(e.Problem.Cluster), logf) }
	if u.Roles == "" {
		return run()
	}
	return e.keepingAutoscaler(ctx, logf, run)
}
