package kopsexec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/migrate/executor/dnscontroller"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/roll"
)

// rescheduleWithin bounds the wait for dns-controller's pod. If its node has died, it may have to wait for the replacement.
const rescheduleWithin = controlPlaneTimeout

func (e *Executor) observeDNSController(ctx context.Context) (dnscontroller.Status, error) {
	if e.Kube == nil {
		return dnscontroller.Status{}, errNoKube
	}
	return dnscontroller.Observe(ctx, e.Kube)
}

// withKubeClient returns an action's Do that calls change with the cluster's API client, and fails if there is none.
func (e *Executor) withKubeClient(change func(context.Context, typed.Client, func(string)) error) func(context.Context, func(string)) error {
	return func(ctx context.Context, logf func(string)) error {
		if e.Kube == nil {
			return errNoKube
		}
		return change(ctx, e.Kube, logf)
	}
}

// withKeptDNSController adds to states whether dns-controller is protected from pruning, which only the cluster's API
// shows. If the API is down or only some objects are protected, both variants of each state are returned: a rollback
// must work then, too.
func (e *Executor) withKeptDNSController(ctx context.Context, states []plan.State) []plan.State {
	if !e.Problem.CanKeepDNSController() || e.Problem.To != cluster.None {
		return states
	}
	status, err := e.observeDNSController(ctx)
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

// keepDNSController returns the action that protects dns-controller from kOps's pruning.
func (e *Executor) keepDNSController(ctx context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
	if status, err := e.observeDNSController(ctx); err == nil && status.IsProtected() && !w.includeDone {
		return nil, nil
	}
	return []reconcile.Action{{
		ID: "dns-controller", What: s.Title,
		Do:    e.withKubeClient(dnscontroller.Keep),
		Gates: []reconcile.Gate{e.dnsControllerAvailableAndProtectedGate()},
	}}, nil
}

func (e *Executor) dnsControllerAvailableAndProtectedGate() reconcile.Gate {
	return reconcile.Gate{Name: "dns-controller is available and protected from pruning", Within: rescheduleWithin, Every: e.Poll, Check: func(ctx context.Context) (journal.Verdict, string) {
		status, err := e.observeDNSController(ctx)
		switch {
		case err != nil:
			return journal.Unknown, humanize.Line(err.Error())
		case !status.IsProtected():
			return journal.Fail, e.unprotectedDNSControllerError(status).Error()
		case !status.Available:
			return journal.Fail, e.dnsControllerUnavailable()
		}
		return journal.Pass, "its Deployment has an available pod, and none of its objects has the label by which kOps prunes"
	}}
}

func (e *Executor) dnsControllerUnavailable() string {
	return "its Deployment has no available pod; see " + e.Kubectl + " -n kube-system describe deployment dns-controller"
}

// unprotectedDNSControllerError explains that dns-controller is no longer protected from pruning, and how to fix that.
func (e *Executor) unprotectedDNSControllerError(status dnscontroller.Status) error {
	next := fmt.Sprintf("to make kOps deploy it again, roll back: muster reconcile rollback %s", e.ClusterArgs)
	if len(status.Missing) == 0 {
		next = "before you resume, run: " + dnscontroller.KeepCommands(e.Kubectl)
	}
	return fmt.Errorf("dns-controller is not protected from pruning (%s), and nodes that use gossip need it to find a new control-plane node; %s", status.WhyUnprotected(), next)
}

// dependsOnKeptDNSController reports whether only its exemption from pruning keeps dns-controller running for nodes that need it.
func (e *Executor) dependsOnKeptDNSController(w snapshot) bool {
	deployed := slices.ContainsFunc(e.Problem.Starts, func(s plan.Start) bool { return s.State.DNSControllerDeployed })
	gossips := slices.ContainsFunc(w.groups(cluster.RoleControlPlane), func(g cloud.Group) bool { return w.Configs[g.Name].Gossip })
	return e.Problem.CanKeepDNSController() && deployed && gossips && w.Spec.UsesNoneDNS()
}

// guardedByDNSController makes each action of a step wait until dns-controller is protected and available, and checks
// that again afterwards. It never delays a rollback.
func (e *Executor) guardedByDNSController(step actionsFunc) actionsFunc {
	return func(ctx context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
		actions, err := step(ctx, w, s)
		if s.Reverts || !e.dependsOnKeptDNSController(w) {
			return actions, err
		}
		for i := range actions {
			a, do := &actions[i], actions[i].Do
			if do == nil {
				continue
			}
			a.Timeout = max(a.Timeout, reconcile.DefaultActionTimeout) + rescheduleWithin
			a.Do = func(ctx context.Context, logf func(string)) error {
				if err := e.awaitDNSController(ctx, logf); err != nil {
					return err
				}
				return do(ctx, logf)
			}
			a.Gates = append(a.Gates, e.dnsControllerAvailableAndProtectedGate())
		}
		return actions, err
	}
}

// validateDNSController makes a roll of workers wait until dns-controller is available, and stop if it is no longer
// protected from pruning. It never delays a rollback.
func (c *rollCluster) validateDNSController(ctx context.Context, w snapshot, s *roll.Snapshot) error {
	if c.step.Reverts || c.step.ID.Replaces() != cluster.RoleNode || !c.dependsOnKeptDNSController(w) {
		return nil
	}
	switch status, err := c.observeDNSController(ctx); {
	case err != nil:
		return err
	case !status.IsProtected():
		s.Fatal = c.unprotectedDNSControllerError(status).Error()
	case !status.Available:
		s.Failures = append(s.Failures, roll.Failure{Subject: "dns-controller", Reason: "is not available: " + c.dnsControllerUnavailable()})
	}
	return nil
}

// awaitDNSController waits until dns-controller is available. It fails at once if dns-controller is no longer protected
// from pruning.
func (e *Executor) awaitDNSController(ctx context.Context, logf func(string)) error {
	ctx, cancel := context.WithTimeout(ctx, rescheduleWithin)
	defer cancel()
	var lost error
	reported := false
	err := e.pollUntilDone(ctx, "wait for dns-controller", func(ctx context.Context) (string, error) {
		status, err := e.observeDNSController(ctx)
		switch {
		case errors.Is(err, errNoKube):
			lost = err
		case err != nil:
			return "", err
		case !status.IsProtected():
			lost = e.unprotectedDNSControllerError(status)
		case !status.Available:
			if !reported {
				logf("waiting for dns-controller: " + e.dnsControllerUnavailable())
				reported = true
			}
			return e.dnsControllerUnavailable(), nil
		}
		return "", nil
	})
	return errors.Join(err, lost)
}

// releaseDNSController returns the action that ends the protection from pruning, in a rollback or an abort. kOps
// neither applies nor prunes an add-on while its manifest is unchanged, so the action does what kOps would have done.
func (e *Executor) releaseDNSController(ctx context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
	if w.HasDNSController() == cloud.No {
		return e.removeDNSController(ctx, w, s)
	}
	released := func(ctx context.Context) (journal.Verdict, string) {
		switch status, err := e.observeDNSController(ctx); {
		case err != nil:
			return journal.Unknown, humanize.Line(err.Error())
		case status.HasAnnotation():
			return journal.Fail, "its objects still have the annotation " + dnscontroller.Annotation
		}
		return journal.Pass, "none of its objects has the annotation " + dnscontroller.Annotation
	}
	if v, _ := released(ctx); v == journal.Pass && !w.includeDone {
		return nil, nil
	}
	return []reconcile.Action{{
		ID: "dns-controller", What: s.Title,
		Do:    e.withKubeClient(dnscontroller.Release),
		Gates: []reconcile.Gate{{Name: "dns-controller is not protected from pruning", Within: time.Minute, Every: e.Poll, Check: released}},
	}}, nil
}

// removeDNSController returns an action that deletes a protected dns-controller, or waits until kOps has pruned an
// unprotected one.
func (e *Executor) removeDNSController(ctx context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
	if v, _ := e.checkDNSControllerRemoved(ctx, w); v == journal.Pass && !w.includeDone {
		return nil, nil
	}
	a := reconcile.Action{
		ID: "dns-controller", What: s.Title,
		Gates: []reconcile.Gate{e.verdictGate("dns-controller is removed", 5*time.Minute, e.checkDNSControllerRemoved)},
	}
	if status, err := e.observeDNSController(ctx); e.Problem.CanKeepDNSController() && (err != nil || status.HasAnnotation()) {
		a.Do = e.withKubeClient(dnscontroller.Delete)
	}
	return []reconcile.Action{a}, nil
}

func (e *Executor) checkDNSControllerRemoved(ctx context.Context, w snapshot) (journal.Verdict, string) {
	if v, why := e.inAllStates(w, func(s plan.State) bool { return !s.DNSControllerDeployed }); v != journal.Pass {
		return v, cmp.Or(why, "the add-on's manifest in the state store still deploys it")
	}
	if e.Kube == nil {
		return journal.Unknown, errNoKube.Error()
	}
	if e.Problem.CanKeepDNSController() {
		switch status, err := e.observeDNSController(ctx); {
		case err != nil:
			return journal.Unknown, humanize.Line(err.Error())
		case status.HasAnnotation():
			return journal.Fail, "the objects that Muster protected from pruning still exist"
		}
	}
	pods, err := e.Kube.CoreV1().Pods(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{LabelSelector: "k8s-app=dns-controller"})
	if err != nil {
		return journal.Unknown, humanize.Line(err.Error())
	}
	if slices.ContainsFunc(pods.Items, func(p corev1.Pod) bool { return p.DeletionTimestamp == nil }) {
		return journal.Fail, "its pod is still running"
	}
	return journal.Pass, "it has no running pod, and its add-on in the state store deploys nothing"
}
