package dnscontroller

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/replace"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// Keeper has the steps about dns-controller, and makes other steps depend on it while nodes do.
type Keeper struct{ env *step.Env }

// NewKeeper returns the keeper of a cluster's dns-controller.
func NewKeeper(env *step.Env) Keeper { return Keeper{env} }

// Steps returns the steps that keep, release and remove dns-controller, and that have it overwrite a temporary gossip record.
func (k Keeper) Steps() step.Table {
	return step.Table{
		plan.StepKeepDNSController:    {Actions: k.keep, Changes: step.Always(changes(reconcile.Update, "remove the label by which kOps prunes")...)},
		plan.StepReleaseDNSController: {Actions: k.release, Changes: k.releaseChanges},
		plan.StepRemoveDNSController:  {Actions: k.remove, Changes: k.removalChanges},
		plan.StepWithdraw:             {Actions: k.withdrawRecord},
	}
}

// Wrap makes the update and the replacement of the workers wait for dns-controller, and a rollback of the control plane place it.
func (k Keeper) Wrap(steps step.Table, r *replace.Replacer) {
	for id, s := range steps {
		switch {
		case id.Updates() == cluster.RoleNode:
			steps[id] = s.Amend(k.guard, nil)
		case id.Replaces() == cluster.RoleControlPlane:
			steps[id] = s.Amend(k.thenUnpin, k.pinChanges)
		}
	}
	r.Extend(replace.Extension{
		Prepare: k.resumePinning, Amend: k.validate,
		WrapCloud: func(c roll.Cloud, run replace.Run) roll.Cloud { return pinningCloud{c, k, run} },
	})
}

func (k Keeper) observe(ctx context.Context) (Status, error) {
	if k.env.Kube == nil {
		return Status{}, step.ErrNoKube
	}
	return Observe(ctx, k.env.Kube)
}

// withKubeClient returns an action's Do that calls change with the cluster's API client, and fails if there is none.
func (k Keeper) withKubeClient(change func(context.Context, typed.Client, func(string)) error) func(context.Context, func(string)) error {
	return func(ctx context.Context, logf func(string)) error {
		if k.env.Kube == nil {
			return step.ErrNoKube
		}
		return change(ctx, k.env.Kube, logf)
	}
}

// AddProtection adds to states whether dns-controller is protected from pruning, which only the cluster's API
// shows. If the API is down or only some objects are protected, both variants of each state are returned: a rollback
// must work then, too.
func (k Keeper) AddProtection(ctx context.Context, states []plan.State) []plan.State {
	if !k.env.Problem.CanKeepDNSController() || k.env.Problem.To != cluster.None {
		return states
	}
	status, err := k.observe(ctx)
	if err == nil && !status.HasAnnotation() {
		return states
	}
	var all []plan.State
	for _, s := range states {
		if err != nil || !status.IsProtected() {
			all = append(all, s)
		}
		s.DNSControllerProtected, s.DNSControllerPruning, s.DNSControllerDeployed = true, !s.DNSControllerDeployed, true
		all = append(all, s)
	}
	return all
}

// keep returns the action that protects dns-controller from kOps's pruning.
func (k Keeper) keep(ctx context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	if status, err := k.observe(ctx); err == nil && status.IsProtected() && !w.IncludeDone {
		return nil, nil
	}
	return []reconcile.Action{{
		ID: "dns-controller", What: s.Title,
		Do:    k.withKubeClient(Keep),
		Gates: []reconcile.Gate{k.availableAndProtectedGate()},
	}}, nil
}

// release returns the action that ends the protection from pruning, in a rollback or an abort. kOps
// neither applies nor prunes an add-on while its manifest is unchanged, so the action does what kOps would have done.
func (k Keeper) release(ctx context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	if w.HasDNSController() == cloud.No {
		return k.remove(ctx, w, s)
	}
	released := func(ctx context.Context) (journal.Verdict, string) {
		switch status, err := k.observe(ctx); {
		case err != nil:
			return reconcile.Undecided(err)
		case status.HasAnnotation():
			return journal.Fail, "its objects still have the annotation " + Annotation
		}
		return journal.Pass, "none of its objects has the annotation " + Annotation
	}
	if v, _ := released(ctx); v == journal.Pass && !w.IncludeDone {
		return nil, nil
	}
	return []reconcile.Action{{
		ID: "dns-controller", What: s.Title,
		Do:    k.withKubeClient(Release),
		Gates: []reconcile.Gate{{Name: "dns-controller is not protected from pruning", Within: time.Minute, Every: k.env.Poll, Check: released}},
	}}, nil
}

func (k Keeper) releaseChanges(ctx context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Change, error) {
	if w.HasDNSController() == cloud.No && !s.Reverts { // an abort; a rollback has restored the add-on by then
		return k.removalChanges(ctx, w, s)
	}
	return changes(reconcile.Update, "restore the label by which kOps prunes"), nil
}

// remove returns an action that deletes a protected dns-controller, or waits until kOps has pruned an
// unprotected one.
func (k Keeper) remove(ctx context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	if v, _ := k.checkRemoved(ctx, w); v == journal.Pass && !w.IncludeDone {
		return nil, nil
	}
	a := reconcile.Action{
		ID: "dns-controller", What: s.Title,
		Gates: []reconcile.Gate{k.env.VerdictGate("dns-controller is removed", 5*time.Minute, k.checkRemoved)},
	}
	if status, err := k.observe(ctx); k.env.Problem.CanKeepDNSController() && (err != nil || status.HasAnnotation()) {
		a.Do = k.withKubeClient(Delete)
	}
	return []reconcile.Action{a}, nil
}

func (k Keeper) checkRemoved(ctx context.Context, w step.Snapshot) (journal.Verdict, string) {
	if v, why := k.env.InAllStates(w, func(s plan.State) bool { return !s.DNSControllerDeployed }); v != journal.Pass {
		return v, cmp.Or(why, "the add-on's manifest in the state store still deploys it")
	}
	if k.env.Kube == nil {
		return journal.Unknown, step.ErrNoKube.Error()
	}
	if k.env.Problem.CanKeepDNSController() {
		switch status, err := k.observe(ctx); {
		case err != nil:
			return reconcile.Undecided(err)
		case status.HasAnnotation():
			return journal.Fail, "the objects that Muster protected from pruning still exist"
		}
	}
	pods, err := k.env.Kube.CoreV1().Pods(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{LabelSelector: "k8s-app=dns-controller"})
	if err != nil {
		return reconcile.Undecided(err)
	}
	if slices.ContainsFunc(pods.Items, func(p corev1.Pod) bool { return p.DeletionTimestamp == nil }) {
		return journal.Fail, "its pod is still running"
	}
	return journal.Pass, "it has no running pod, and its add-on in the state store deploys nothing"
}

func (k Keeper) removalChanges(context.Context, step.Snapshot, plan.Planned) ([]reconcile.Change, error) {
	all := changes(reconcile.Delete, "")
	if k.env.Problem.CanKeepDNSController() { // see [Delete]
		all = append(all, step.NewChange(reconcile.Update, "Namespace", metav1.NamespaceSystem, "remove kOps's record of the add-on"))
	}
	return all, nil
}

// changes lists, for a dry run, the same change to each of dns-controller's Kubernetes objects.
func changes(verb reconcile.Verb, detail string) (all []reconcile.Change) {
	kinds := map[string]string{"deployment": "Deployment", "serviceaccount": "ServiceAccount", "clusterrole": "ClusterRole", "clusterrolebinding": "ClusterRoleBinding"}
	for _, object := range Objects() {
		kind, name, _ := strings.Cut(object, "/")
		all = append(all, step.NewChange(verb, kinds[kind], name, detail))
	}
	return all
}
