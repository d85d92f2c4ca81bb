// Package manualexec is the executor of plans that someone else applies, such as an operator with Terraform or a GitOps
// pipeline. For each step it prints what has to change and the exact commands, waits until the cluster shows the
// change, and verifies it.
//
// It changes nothing itself, but through [Config.Prepare] and [Config.Etcd]. It can be killed and restarted at any time,
// and apart from dangerous launch templates a step fails only by timing out.
//
// # Invariants
//
//   - A step is done when that is observed, never because it was requested. A step that cannot be observed needs
//     another gate, or the operator's confirmation, which the journal then records as such.
//   - A launch template whose nodes would never join stops the run at once, both before it is applied, if the generated
//     files can be read, and afterwards.
package manualexec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/check/backupcheck"
	"github.com/muster-dev/muster/internal/migrate/executor/check/rollout"
	"github.com/muster-dev/muster/internal/migrate/executor/check/webhookcheck"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/keptedits"
	"github.com/muster-dev/muster/internal/migrate/executor/step/loadbalancer"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/terraform"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
)

// Config configures an executor. Fields without a default are required.
type Config struct {
	// Problem is the problem that the plan solves.
	Problem plan.Problem
	// Observe observes the cluster as muster plan cluster does.
	Observe func(ctx context.Context) (reconcile.Snapshot, error)
	// Steps are the IDs of the plan's steps.
	Steps []plan.StepID
	// Workspace returns what to fill into the commands of a step. If it has a directory, the generated files are checked there
	// before they are applied. Default: placeholders.
	Workspace func() plan.Workspace
	// NodesJoin returns why a new node of some group might not join; empty if all would. It is called after Observe. A
	// step that applies Terraform is not done until they would, since an apply may have failed halfway. Default: not
	// checked.
	NodesJoin func(ctx context.Context) (whyNot string)
	// NodesReady names a new instance that has no Ready node; empty if all have one. It is called after Observe. A step
	// that replaces nodes is not done until then, since the cloud lists an instance long before it has joined. Default:
	// not checked.
	NodesReady func(ctx context.Context) (whyNot string)
	// StillWorks says what is broken among the nodes, and among what a new one needs; empty if nothing is. It is called after
	// Observe. No other step of a migration is done until then, since the operator may have changed more than the step. Default:
	// not checked.
	StillWorks func(ctx context.Context) (whyNot string)
	// Prepare does what has to precede the operator's commands for a step that can be observed. Default: nothing.
	Prepare func(ctx context.Context, s plan.Planned, logf func(string)) error
	// Etcd is asked before any commands are printed. It also has the pin that Prepare has set, which a run removes when no
	// rollback can follow. Default: nothing is checked, and there is no pin.
	Etcd EtcdGuard
	// Advise implements [reconcile.ApprovalAdviser]. Default: no advice.
	Advise func(ctx context.Context, s plan.Planned) []string
	// Env is for the checks that all executors share: of etcd's data and backups, and of the DNS names of a load balancer. Default: none is made.
	Env *step.Env
	// NeedUpdate returns the instances that kops rolling-update cluster would replace. It is called after Observe, and needs
	// NodesReady. A migration to None is not done while there are any. Default: the operator is told to check.
	NeedUpdate func(ctx context.Context) (ids []string, _ error)
	// Confirmed has the IDs of unobservable steps that the operator confirms are done.
	Confirmed []plan.StepID
	// Accepts reports whether the operator has accepted a finding. Default: none is accepted.
	Accepts func(findingID, subject string) bool
	// Within is how long a step may take to be applied. Default 2 h. Then the run
	// stops; started again, it resumes at the same step.
	Within time.Duration
	// Every is the interval between observations. Default 30 s: an observation makes about twenty cloud API calls.
	Every time.Duration
}

// Executor waits for the operator to apply each step. It implements [reconcile.Executor].
type Executor struct {
	cfg    Config
	passed map[string]bool // steps that cannot be observed and whose gate has passed, and final actions that are done
}

// New returns an executor that prints each step's commands and waits for the operator.
func New(cfg Config) *Executor {
	cfg.Within = cmp.Or(cfg.Within, 2*time.Hour)
	cfg.Every = cmp.Or(cfg.Every, 30*time.Second)
	if cfg.Workspace == nil {
		cfg.Workspace = func() plan.Workspace { return plan.Workspace{} }
	}
	return &Executor{cfg, make(map[string]bool)}
}

// CheckAPI implements [reconcile.APIChecker].
func (e *Executor) CheckAPI(ctx context.Context) runstate.ClusterState {
	return e.cfg.Env.CheckAPI(ctx)
}

// AdviseApproval returns what the operator should know before approving a step.
func (e *Executor) AdviseApproval(ctx context.Context, s plan.Planned) []string {
	if e.cfg.Advise == nil {
		return nil
	}
	return e.cfg.Advise(ctx, s)
}

// PrepareStep fails if a keyset has changed, if etcd has lost data or lacks a backup, or if a webhook would keep a new control-plane
// node from working.
func (e *Executor) PrepareStep(ctx context.Context, s plan.Planned, logf func(string)) error {
	if e.cfg.Env == nil {
		return nil
	}
	if err := e.cfg.Env.CheckKeys(ctx); err != nil {
		return err
	}
	if err := e.cfg.Env.CheckEtcdKeptItsData(ctx, s); err != nil {
		return err
	}
	if err := e.backups().RequireBeforeReplacement(ctx, s, logf); err != nil {
		return err
	}
	if err := e.backups().RequireBeforeCleanup(ctx, s, logf); err != nil {
		return err
	}
	return webhookcheck.Require(ctx, e.cfg.Env, s, logf)
}

func (e *Executor) backups() backupcheck.Checker {
	return backupcheck.Checker{Env: e.cfg.Env, Accepts: e.cfg.Accepts}
}

// observeTimeout bounds one observation of the cluster.
const observeTimeout = 3 * time.Minute

// ObserveCluster returns a snapshot of the cluster's migration state. An observation cut off by a deadline is
// incomplete, and an error.
func (e *Executor) ObserveCluster(ctx context.Context) (reconcile.Snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	w, err := e.cfg.Observe(ctx)
	if err == nil {
		err = ctx.Err()
	}
	return w, err
}

// Actions returns what is left of a step. Whichever is the last also completes the run.
func (e *Executor) Actions(ctx context.Context, s plan.Planned) ([]reconcile.Action, error) {
	actions, err := e.stepActions(ctx, s)
	if err != nil {
		return nil, err
	}
	var names []reconcile.Action
	if e.cfg.Env != nil && len(actions) > 0 {
		names, err = loadbalancer.MoveNames(ctx, e.cfg.Env, s)
	}
	if err != nil {
		return nil, err
	}

	if len(actions) == 0 {
		if actions, err = e.backupActions(ctx, s); err != nil {
			return nil, err
		}
	}

	edits, err := e.keptEditsActions(ctx, s)
	return slices.Concat(names, actions, edits, e.finalActions(s)), err
}

// backupActions returns the wait for a backup of etcd, once the operator has replaced the control plane.
func (e *Executor) backupActions(ctx context.Context, s plan.Planned) ([]reconcile.Action, error) {
	if e.cfg.Env == nil || s.Reverts || !s.ID.ReplacesAll(cluster.RoleControlPlane) {
		return nil, nil
	}

	w, err := e.cfg.Env.ObserveCloud(ctx)
	if err != nil {
		return nil, err
	}
	return e.backups().Actions(ctx, w, s)
}

// keptEditsActions returns what makes the kept edits of add-ons again after a step. No final task changes an add-on.
func (e *Executor) keptEditsActions(ctx context.Context, s plan.Planned) ([]reconcile.Action, error) {
	switch {
	case e.cfg.Env == nil:
		return nil, nil
	case s.Last:
		return keptedits.AtEnd(ctx, e.cfg.Env, s)
	}
	return keptedits.AfterStep(ctx, e.cfg.Env, s)
}

// stepActions returns one action, which waits until the operator has applied the step; none if the step is done.
func (e *Executor) stepActions(ctx context.Context, s plan.Planned) ([]reconcile.Action, error) {
	if !e.cfg.Problem.Observable(s.ID) {
		if e.passed[journal.StepKey(s)] {
			return nil, nil
		}
		return []reconcile.Action{e.unobservableAction(s)}, nil
	}
	w, err := e.ObserveCluster(ctx)
	if err != nil {
		return nil, err
	}
	_, done, err := e.remainingChanges(ctx, s, w)
	if err != nil || done == cloud.Yes {
		return nil, err
	}
	a := e.baseAction(s)
	a.Do = func(ctx context.Context, logf func(string)) error { return e.waitApplied(ctx, s, logf) }
	a.Gates = []reconcile.Gate{{Name: "the step is applied", Check: func(ctx context.Context) (journal.Verdict, string) { return e.checkApplied(ctx, s) }}}
	return []reconcile.Action{a}, nil
}

// baseAction returns the common part of the actions that wait for the operator to apply a step.
func (e *Executor) baseAction(s plan.Planned) reconcile.Action {
	return reconcile.Action{ID: "by-hand", What: "wait until you have applied the step", Timeout: e.actionTimeout(), Commands: e.Commands(s)}
}

// actionTimeout is a backstop: a task has a deadline of its own, with a better message.
func (e *Executor) actionTimeout() time.Duration {
	return e.cfg.Within + reconcile.DefaultActionTimeout + rollout.DaemonSetTimeout(e.cfg.Problem) + time.Minute
}

const confirmedCheck = "the operator has confirmed the step"

// unobservableAction returns the action of a step that cannot be observed.
func (e *Executor) unobservableAction(s plan.Planned) reconcile.Action {
	a := e.baseAction(s)
	a.What = s.Title
	confirmation := "--confirmed " + string(s.ID)
	confirmed := slices.Contains(e.cfg.Confirmed, s.ID)
	if !confirmed {
		a.Manual, a.Confirm = true, confirmation
	}
	a.Do = func(_ context.Context, logf func(string)) error {
		if !confirmed {
			e.stepTask(s).print(logf)
		}
		return nil
	}
	a.Gates = []reconcile.Gate{{Name: confirmedCheck, Check: func(context.Context) (journal.Verdict, string) {
		if !confirmed {
			return journal.Unknown, "Muster cannot see the result of this step, and you have not confirmed it yet"
		}
		e.passed[journal.StepKey(s)] = true
		return journal.Pass, "with " + confirmation + "; Muster has not verified the result"
	}}}
	return a
}

// errUnresolved stops a run whose templates would start nodes that never join.
var errUnresolved = retry.Permanent(errors.New("new workers would never join, because they request their configuration from a name that does not resolve"))

// unresolvedError reports that new workers would never join without the load balancer's addresses, and the fix.
func (e *Executor) unresolvedError() error {
	return fmt.Errorf("%w: the applied files lack the load balancer's addresses; %s, and apply the result", errUnresolved, terraform.Remedy(e.cfg.Problem.Cloud, cmp.Or(e.cfg.Workspace().Dir, "DIR")))
}

// waitApplied prints the instructions and waits until the cluster shows the step.
func (e *Executor) waitApplied(ctx context.Context, s plan.Planned, logf func(string)) error {
	if e.cfg.Prepare != nil {
		if err := e.cfg.Prepare(ctx, s, logf); err != nil {
			return err
		}
	}
	return e.request(ctx, e.stepTask(s), logf)
}

// remainingChanges lists what the operator has yet to apply of a step. Once it seems done, the nodes must work too.
func (e *Executor) remainingChanges(ctx context.Context, s plan.Planned, w reconcile.Snapshot) (left []string, done cloud.Answer, err error) {
	left, done, err = e.cfg.Problem.Remaining(s.ID, w.States)
	condition, check := e.nodeCheck(s)
	if err != nil || done != cloud.Yes || check == nil {
		return left, done, err
	}
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	if whyNot := check(ctx); whyNot != "" {
		return []string{condition + " (" + whyNot + ")"}, cloud.No, nil
	}
	return nil, done, nil
}

const nodesReady = "every new node is Ready"

// nodeCheck returns what has to be true of the nodes after a step, and its check; nil if there is none.
func (e *Executor) nodeCheck(s plan.Planned) (condition string, check func(context.Context) string) {
	switch {
	case s.ID.Replaces() != "":
		return nodesReady, e.cfg.NodesReady
	case terraform.ChangesBoot(s.ID), s.ID.Restores() != "":
		return "a new node would join", e.cfg.NodesJoin
	case s.Reverts: // what it undoes may have broken the cluster
		return "", nil
	}
	return "the cluster still works", e.cfg.StillWorks
}

// describeMissing lists the changes of a step that the cluster does not show yet; empty if there are none.
func (e *Executor) describeMissing(ctx context.Context, s plan.Planned) (string, error) {
	if e.cfg.Env != nil { // kOps can write a key while the operator generates the files
		if err := e.cfg.Env.CheckKeys(ctx); err != nil {
			return "", err
		}
	}

	w, err := e.ObserveCluster(ctx)
	if err != nil {
		return "", err
	}
	if terraform.ChangesBoot(s.ID) && plan.AnyUnresolved(w.States) {
		return "", cmp.Or(reconcile.RecordState(ctx, runstate.UpdateIncomplete, true), e.unresolvedError())
	}
	left, done, err := e.remainingChanges(ctx, s, w)
	if err = cmp.Or(e.watchCluster(ctx, s, w, done), err); err != nil || done == cloud.Yes {
		return "", err
	}
	return strings.Join(left, "; "), nil
}

// watchCluster records what the operator's commands have left urgent so far, and fails if etcd has lost data.
func (e *Executor) watchCluster(ctx context.Context, s plan.Planned, w reconcile.Snapshot, done cloud.Answer) error {
	if s.ID.ChangesTemplates() != "" {
		_, applied, _ := e.cfg.Problem.Remaining(s.ID, w.States) // the caller has the error
		return reconcile.RecordState(ctx, runstate.UpdateIncomplete, applied == cloud.Yes && done != cloud.Yes)
	}
	if s.ID.Replaces() != cluster.RoleControlPlane {
		return nil
	}
	env := e.cfg.Env
	if err := reconcile.RecordState(ctx, runstate.ControlPlaneDegraded, len(w.ControlPlane.Down) > 0); err != nil || env == nil || env.Kube == nil {
		return err
	}
	loss, err := env.EtcdLoss(ctx, env.ObserveCloud)
	if loss != "" {
		return retry.Permanent(errors.New(loss + "\nif your rolling update still runs, interrupt it now"))
	}
	return step.WhileAPIServerStarts(err)
}

// checkApplied is the gate after a step: it must be done in every state that the cluster
// may be in.
func (e *Executor) checkApplied(ctx context.Context, s plan.Planned) (journal.Verdict, string) {
	w, err := e.ObserveCluster(ctx)
	if err != nil {
		return reconcile.Undecided(err)
	}
	if terraform.ChangesBoot(s.ID) && plan.AnyUnresolved(w.States) {
		return journal.Fail, e.unresolvedError().Error()
	}
	left, done, err := e.remainingChanges(ctx, s, w)
	switch {
	case err != nil:
		return reconcile.Undecided(err)
	case done == cloud.Yes:
		return journal.Pass, "the state store and the cloud show nothing left to apply"
	case done == cloud.No:
		return journal.Fail, "still missing: " + strings.Join(left, "; ")
	default:
		return journal.Unknown, "could not observe whether " + strings.Join(left, "; ")
	}
}
