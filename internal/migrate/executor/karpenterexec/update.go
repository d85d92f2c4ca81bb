package karpenterexec

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/karpenter"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// withNodeClasses extends kOps's update of the workers. The EC2NodeClasses follow at once, even if kOps fails: nodeup refuses
// a node configuration that is newer than its script.
func (k adapter) withNodeClasses(update reconcile.Action) reconcile.Action {
	runKops := update.Do
	update.Timeout += 2 * changeTimeout
	update.Do = func(ctx context.Context, logf func(string)) error {
		if err := k.eachGroup(ctx, "pause Karpenter's disruption", func(ctx context.Context, g group) error { return k.pauseDisruption(ctx, g, logf) }); err != nil {
			return err
		}
		return errors.Join(runKops(ctx, logf), k.updateNodeClasses(ctx, logf))
	}
	update.Gates = append(update.Gates, k.nodeClassesReadyAndCurrentGate())
	update.Abort = func(ctx context.Context) (string, error) {
		var done []string
		note := func(line string) { done = append(done, line) }
		err := k.updateNodeClasses(ctx, note)
		if err == nil {
			err = k.resumeDisruption(ctx, false, note)
		}
		if err != nil { // the API may be down, which must not hold up a rollback; its steps try again
			note(humanize.Line(err.Error()))
		}
		return strings.Join(done, "; "), nil
	}
	return update
}

// updateNodeClassesAction returns the action that pauses disruption and copies nodeup scripts into EC2NodeClasses.
func (k adapter) updateNodeClassesAction(groups []group) reconcile.Action {
	var changes []string
	for _, g := range groups {
		for _, p := range g.Pools {
			changes = append(changes, fmt.Sprintf(`nodepool/%s: spec.disruption.budgets gets {nodes: "0"} until no node of %s is outdated`, p.Name, g.Name))
		}
		for _, c := range g.Classes {
			changes = append(changes, fmt.Sprintf("ec2nodeclass/%s: the nodeup script in spec.userData becomes %s", c.Name, store.Paths(k.env.Problem.Cluster).NodeupScript(g.Name)))
		}
	}
	return reconcile.Action{
		ID: "ec2nodeclasses", What: "pause Karpenter's disruption, and copy the nodeup scripts into its EC2NodeClasses", Writes: strings.Join(changes, "\n"),
		Do: k.updateNodeClasses, Gates: []reconcile.Gate{k.nodeClassesReadyAndCurrentGate()},
	}
}

func (k adapter) pauseDisruption(ctx context.Context, g group, logf func(string)) error {
	for _, p := range g.Pools {
		if p.Paused() {
			continue
		}
		if err := k.patch(ctx, karpenter.NodePoolsPath, p.Name, p.PausePatch()); err != nil {
			return err
		}
		logf("paused drift and consolidation in NodePool " + p.Name)
	}
	return nil
}

// updateNodeClasses pauses disruption and copies the state store's nodeup script into stale EC2NodeClasses.
func (k adapter) updateNodeClasses(ctx context.Context, logf func(string)) error {
	return k.eachGroup(ctx, "update Karpenter's EC2NodeClasses", func(ctx context.Context, g group) error {
		if !g.needsUpdate() {
			return nil
		}
		if err := k.pauseDisruption(ctx, g, logf); err != nil {
			return err
		}
		for _, c := range g.staleClasses() {
			userData, ok := c.WithScript(g.script)
			if !ok {
				return fmt.Errorf("spec.userData of EC2NodeClass %s has no nodeup script that could be replaced; see muster explain MU720", c.Name)
			}
			patch := map[string]any{"metadata": map[string]any{"resourceVersion": c.ResourceVersion}, "spec": map[string]any{"userData": userData}}
			if err := k.patch(ctx, karpenter.NodeClassesPath, c.Name, patch); err != nil {
				return err
			}
			logf(fmt.Sprintf("copied the nodeup script of %s into EC2NodeClass %s", g.Name, c.Name))
		}
		return nil
	})
}

func (k adapter) nodeClassesReadyAndCurrentGate() reconcile.Gate {
	return k.gate("the EC2NodeClasses in use are Ready and have the state store's nodeup script", func(g group) string {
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

// gate is a gate that passes if problem finds nothing in any group.
func (k adapter) gate(name string, problem func(group) string) reconcile.Gate {
	return k.env.VerdictGate(name, changeTimeout, func(ctx context.Context, w step.Snapshot) (journal.Verdict, string) {
		groups, err := k.groups(ctx, w)
		if err != nil {
			return reconcile.Undecided(err)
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
func (k adapter) resumeDisruptionAction(rollback bool) reconcile.Action {
	return reconcile.Action{
		ID: "nodepools", What: "let Karpenter disrupt nodes again",
		Do: func(ctx context.Context, logf func(string)) error { return k.resumeDisruption(ctx, rollback, logf) },
		Gates: []reconcile.Gate{k.gate("Karpenter's disruption is not paused in instance groups that are up to date", func(g group) string {
			if g.needsCleanUp(false) {
				return "a NodePool of " + g.Name + " still has the annotation " + karpenter.PausedAnnotation
			}
			return ""
		})},
	}
}

// resumeDisruption ends the pause in the groups that are up to date. A rollback also deletes the objects that kOps 1.36
// generated for them.
func (k adapter) resumeDisruption(ctx context.Context, rollback bool, logf func(string)) error {
	return k.eachGroup(ctx, "resume Karpenter's disruption", func(ctx context.Context, g group) error {
		if !g.isUpToDate() {
			return nil
		}
		for _, p := range g.Pools {
			if !p.HasPauseAnnotation() {
				continue
			}
			if err := k.patch(ctx, karpenter.NodePoolsPath, p.Name, p.ResumePatch()); err != nil {
				return err
			}
			logf("resumed drift and consolidation in NodePool " + p.Name)
		}
		return k.deleteUnwantedGenerated(ctx, g, rollback, logf)
	})
}
