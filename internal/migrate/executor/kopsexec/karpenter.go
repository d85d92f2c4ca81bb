package kopsexec

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/karpenter"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

// A group that Karpenter manages goes through the same steps as any other. Two rules, for both directions, are added to them:
//
//   - Its EC2NodeClasses have the nodeup script that the state store has.
//   - From before that script changes until no node is outdated, its NodePools allow no disruption.
//
// Both are judged by the objects themselves, so a run that was killed, or a rollback, needs no record of what was done.

// karpenterTimeout bounds the attempts at one change of Karpenter's objects, and the wait for Karpenter to accept it.
const karpenterTimeout = 5 * time.Minute

// withKarpenter wraps a step with Karpenter's actions: pause disruption, update EC2NodeClasses, launch canaries for
// empty groups, exempt kOps's Karpenter objects from pruning, and resume disruption, as far as the step needs them.
func (e *Executor) withKarpenter(step actionsFunc) actionsFunc {
	return func(ctx context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
		actions, err := step(ctx, w, s)
		if err != nil || !w.hasKarpenterGroup() {
			return actions, err
		}
		updates := e.updatesWorkers(s)
		ofWorkers := updates || s.ID.Replaces() == cluster.RoleNode
		groups, err := e.karpenterGroups(ctx, w)
		// Other steps go on without the API: a rollback may have to restore the control plane first.
		if err != nil && ofWorkers && !errors.Is(err, errNoKube) {
			return actions, err
		}
		switch {
		case updates && len(actions) > 0:
			// The update includes the second action, which is listed for a dry run.
			actions = []reconcile.Action{e.withNodeClasses(actions[0]), e.updateNodeClassesAction(groups)}
		case w.includeDone, ofWorkers && slices.ContainsFunc(groups, karpenterGroup.needsUpdate), s.Reverts && slices.ContainsFunc(groups, karpenterGroup.hasStaleEC2NodeClass):
			actions = slices.Insert(actions, 0, e.updateNodeClassesAction(groups))
		}
		switch {
		case s.ID.IsCanary():
			actions = e.withEmptyGroupCanaries(actions, groups, w, s)
		case s.ID.Restores() == cluster.RoleControlPlane:
			actions = e.withGeneratedObjectsKept(actions)
		}
		finishes := len(actions) == 0 && (s.Reverts || !updates) && slices.ContainsFunc(groups, func(g karpenterGroup) bool { return g.needsCleanUp(s.Reverts) })
		if finishes || w.includeDone {
			actions = append(actions, e.resumeDisruptionAction(s.Reverts))
		}
		return actions, nil
	}
}

// staleClasses returns the EC2NodeClasses that have another nodeup script than the state store.
func (g karpenterGroup) staleClasses() []karpenter.NodeClass {
	return slices.DeleteFunc(slices.Clone(g.Classes), func(c karpenter.NodeClass) bool {
		_, recognized := c.WithScript(g.script)
		return c.HasScript(g.script) || c.DeletionTimestamp != "" || !recognized && !g.InUse(c)
	})
}

// hasStaleEC2NodeClass reports whether an EC2NodeClass has another nodeup script than the state store.
func (g karpenterGroup) hasStaleEC2NodeClass() bool { return len(g.staleClasses()) > 0 }

// unpausedPool returns a NodePool in which Karpenter is free to replace an outdated node.
func (g karpenterGroup) unpausedPool() (karpenter.NodePool, bool) {
	for _, i := range g.Living() {
		claim, _ := g.ClaimOf(i.ID)
		if pool, ok := g.PoolOf(claim); ok && isOutdated(i) && !pool.Paused() {
			return pool, true
		}
	}
	return karpenter.NodePool{}, false
}

// needsUpdate reports whether the group has a stale EC2NodeClass, or an outdated node in a NodePool that is not paused.
func (g karpenterGroup) needsUpdate() bool {
	_, unpaused := g.unpausedPool()
	return unpaused || g.hasStaleEC2NodeClass()
}

// isUpToDate reports whether Karpenter would find nothing drifted.
func (g karpenterGroup) isUpToDate() bool {
	return !g.hasStaleEC2NodeClass() && !slices.ContainsFunc(g.Living(), isOutdated)
}

// needsCleanUp reports whether an up-to-date group has a paused NodePool, or generated objects that a rollback deletes.
func (g karpenterGroup) needsCleanUp(rollback bool) bool {
	pools, classes := g.unwantedGenerated(rollback)
	return g.isUpToDate() && (slices.ContainsFunc(g.Pools, karpenter.NodePool.HasPauseAnnotation) || len(pools)+len(classes) > 0)
}

// withNodeClasses extends kOps's update of the workers. The EC2NodeClasses follow at once, even if kOps fails: nodeup refuses
// a node configuration that is newer than its script.
func (e *Executor) withNodeClasses(update reconcile.Action) reconcile.Action {
	runKops := update.Do
	update.Timeout += 2 * karpenterTimeout
	update.Do = func(ctx context.Context, logf func(string)) error {
		if err := e.eachKarpenterGroup(ctx, "pause Karpenter's disruption", func(ctx context.Context, g karpenterGroup) error { return e.pauseDisruption(ctx, g, logf) }); err != nil {
			return err
		}
		return errors.Join(runKops(ctx, logf), e.updateNodeClasses(ctx, logf))
	}
	update.Gates = append(update.Gates, e.nodeClassesReadyAndCurrentGate())
	update.Abort = func(ctx context.Context) (string, error) {
		var done []string
		note := func(line string) { done = append(done, line) }
		err := e.updateNodeClasses(ctx, note)
		if err == nil {
			err = e.resumeDisruption(ctx, false, note)
		}
		if err != nil { // the API may be down, which must not hold up a rollback; its steps try again
			note(humanize.Line(err.Error()))
		}
		return strings.Join(done, "; "), nil
	}
	return update
}

// updateNodeClassesAction returns the action that pauses disruption and copies nodeup scripts into EC2NodeClasses.
func (e *Executor) updateNodeClassesAction(groups []karpenterGroup) reconcile.Action {
	var changes []string
	for _, g := range groups {
		for _, p := range g.Pools {
			changes = append(changes, fmt.Sprintf(`nodepool/%s: spec.disruption.budgets gets {nodes: "0"} until no node of %s is outdated`, p.Name, g.Name))
		}
		for _, c := range g.Classes {
			changes = append(changes, fmt.Sprintf("ec2nodeclass/%s: the nodeup script in spec.userData becomes %s", c.Name, store.Paths(e.Problem.Cluster).NodeupScript(g.Name)))
		}
	}
	return reconcile.Action{
		ID: "ec2nodeclasses", What: "pause Karpenter's disruption, and copy the nodeup scripts into its EC2NodeClasses", Writes: strings.Join(changes, "\n"),
		Do: e.updateNodeClasses, Gates: []reconcile.Gate{e.nodeClassesReadyAndCurrentGate()},
	}
}

func (e *Executor) pauseDisruption(ctx context.Context, g karpenterGroup, logf func(string)) error {
	for _, p := range g.Pools {
		if p.Paused() {
			continue
		}
		if err := e.patchKubeObject(ctx, karpenter.NodePoolsPath, p.Name, p.PausePatch()); err != nil {
			return err
		}
		logf("paused drift and consolidation in NodePool " + p.Name)
	}
	return nil
}

// updateNodeClasses pauses disruption and copies the state store's nodeup script into stale EC2NodeClasses.
func (e *Executor) updateNodeClasses(ctx context.Context, logf func(string)) error {
	return e.eachKarpenterGroup(ctx, "update Karpenter's EC2NodeClasses", func(ctx context.Context, g karpenterGroup) error {
		if !g.needsUpdate() {
			return nil
		}
		if err := e.pauseDisruption(ctx, g, logf); err != nil {
			return err
		}
		for _, c := range g.staleClasses() {
			userData, ok := c.WithScript(g.script)
			if !ok {
				return fmt.Errorf("spec.userData of EC2NodeClass %s has no nodeup script that could be replaced; see muster explain MU720", c.Name)
			}
			patch := map[string]any{"metadata": map[string]any{"resourceVersion": c.ResourceVersion}, "spec": map[string]any{"userData": userData}}
			if err := e.patchKubeObject(ctx, karpenter.NodeClassesPath, c.Name, patch); err != nil {
				return err
			}
			logf(fmt.Sprintf("copied the nodeup script of %s into EC2NodeClass %s", g.Name, c.Name))
		}
		return nil
	})
}

func (e *Executor) nodeClassesReadyAndCurrentGate() reconcile.Gate {
	return e.karpenterGate("the EC2NodeClasses in use are Ready and have the state store's nodeup script", func(g karpenterGroup) string {
		if stale := g.staleClasses(); len(stale) > 0 {
			return fmt.Sprintf("EC2NodeClass %s has a different script; suspend whatever reverts it, such as a GitOps sync", stale[0].Name)
		}
		for _, p := range g.Pools {
			class, _ := g.ClassOf(p)
			if why := class.NotReadyReason(); why != "" && (!class.Generated() || g.HasClaims(p)) {
				return fmt.Sprintf("EC2NodeClass %s: %s", class.Name, why)
			}
		}
		return ""
	})
}

// karpenterGate is a gate that passes if problem finds nothing in any group.
func (e *Executor) karpenterGate(name string, problem func(karpenterGroup) string) reconcile.Gate {
	return e.verdictGate(name, karpenterTimeout, func(ctx context.Context, w snapshot) (journal.Verdict, string) {
		groups, err := e.karpenterGroups(ctx, w)
		if err != nil {
			return journal.Unknown, humanize.Line(err.Error())
		}
		for _, g := range groups {
			if why := problem(g); why != "" {
				return journal.Fail, why
			}
		}
		return journal.Pass, "in " + humanize.Count(len(groups), "instance group")
	})
}

// resumeDisruptionAction returns the action that unpauses NodePools. A rollback also deletes kOps's generated objects.
func (e *Executor) resumeDisruptionAction(rollback bool) reconcile.Action {
	return reconcile.Action{
		ID: "nodepools", What: "let Karpenter disrupt nodes again",
		Do: func(ctx context.Context, logf func(string)) error { return e.resumeDisruption(ctx, rollback, logf) },
		Gates: []reconcile.Gate{e.karpenterGate("Karpenter's disruption is not paused in instance groups that are up to date", func(g karpenterGroup) string {
			if g.needsCleanUp(false) {
				return "a NodePool of " + g.Name + " still has the annotation " + karpenter.PausedAnnotation
			}
			return ""
		})},
	}
}

// resumeDisruption ends the pause in the groups that are up to date. A rollback also deletes the objects that kOps 1.36
// generated for them.
func (e *Executor) resumeDisruption(ctx context.Context, rollback bool, logf func(string)) error {
	return e.eachKarpenterGroup(ctx, "resume Karpenter's disruption", func(ctx context.Context, g karpenterGroup) error {
		if !g.isUpToDate() {
			return nil
		}
		for _, p := range g.Pools {
			if !p.HasPauseAnnotation() {
				continue
			}
			if err := e.patchKubeObject(ctx, karpenter.NodePoolsPath, p.Name, p.ResumePatch()); err != nil {
				return err
			}
			logf("resumed drift and consolidation in NodePool " + p.Name)
		}
		return e.deleteKopsKarpenterObjectsOnRollback(ctx, g, rollback, logf)
	})
}
