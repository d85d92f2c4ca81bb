package runner

import (
	"context"
	"errors"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// A Way is one trait of the way into a run. Each run has one of the first four, one of the next three, and any of the rest.
type Way string

// The ways.
const (
	Start    Way = "start"
	Resume   Way = "resume"
	Rollback Way = "rollback"
	Abort    Way = "abort"

	WithKops        Way = "kOps"
	WithTerraform   Way = "Terraform"
	PrintedCommands Way = "printed commands"

	// Recovery is a run that starts while the API is down.
	Recovery Way = "recovery"
	// OnlyReports is a run that ends at once, because it is paused or waits for approval.
	OnlyReports Way = "only reports"
	// ToGossip is a plan that returns a migrated cluster to gossip.
	ToGossip Way = "to gossip"
	// NoUpdateLeft is a migration none of whose remaining steps gives the launch templates a new version.
	NoUpdateLeft Way = "no update left"
	// DryRun is a command that only shows what the run would do.
	DryRun Way = "dry run"
)

// A Check can refuse a run before it takes the lock.
type Check struct {
	Name string
	run  func(*Runner, context.Context) error
	// Except has the ways to which the check does not apply, each with the reason. It applies to all others.
	Except map[Way]string
}

// The reasons that several checks share.
const (
	changesNothing = "the command changes nothing"
	onlyCleansUp   = "an abort only removes temporary changes, and every run must be able to end"
	mustEnd        = "a blocker may be the run's own doing, and every run must be able to end; each update is checked before it is applied"
	usesOldKops    = "the cluster is updated with the previous kOps"
	usesNewKops    = "no launch template is restored"
	ownCredentials = "Terraform's provider may have other credentials"
)

var (
	onlyAtTheStart = map[Way]string{Resume: mustEnd, Rollback: mustEnd, Abort: onlyCleansUp, ToGossip: usesOldKops}
	onlyRollbacks  = map[Way]string{Start: usesNewKops, Resume: usesNewKops, Abort: usesNewKops, OnlyReports: changesNothing}
)

// Checks are all that [Open] makes, in order. Each keeps what it has found in the runner, for those after it. A lab has only the first two.
var Checks = []Check{
	{"Muster can run the plan", (*Runner).checkPlan, map[Way]string{Abort: onlyCleansUp}},
	{"the flags fit the plan", (*Runner).checkFlags, nil},
	{"the lifecycle overrides fit the spec", (*Runner).checkSpec, nil},
	{"the cloud account has the cluster", (*Runner).verifyCloud, nil},
	{"the kubeconfig leads to the cluster", (*Runner).verifyAPI, nil},
	{"the kubeconfig's user has the permissions", (*Runner).checkAccess, map[Way]string{
		Abort: onlyCleansUp, OnlyReports: changesNothing, PrintedCommands: "the operator drains the nodes, perhaps as another user",
		Recovery: "the API server cannot be asked, and the run is what brings it back",
	}},
	{"kOps keeps the cluster's credentials", (*Runner).checkCredentials, map[Way]string{
		Abort: onlyCleansUp, OnlyReports: changesNothing, PrintedCommands: "the operator runs kOps, perhaps in another shell",
	}},
	{"kOps may change the launch templates", (*Runner).checkTemplateWrites, map[Way]string{
		Rollback: "a rollback does all that it can", Abort: onlyCleansUp, OnlyReports: changesNothing, DryRun: "it needs only read-only credentials",
		WithTerraform: ownCredentials, PrintedCommands: ownCredentials, Recovery: "nothing may delay the return of the API",
		NoUpdateLeft: "the run does not need those permissions any more",
	}},
	{"the named binaries work", (*Runner).findKops, map[Way]string{PrintedCommands: "they may be on the machine that runs the commands"}},
	{"the executor accepts its options", (*Runner).chooseExecutor, nil},
	{"kOps has no harmful regression", (*Runner).checkKopsPatch, map[Way]string{Rollback: usesOldKops, ToGossip: usesOldKops, Abort: onlyCleansUp}},
	{"the run's records can be read", (*Runner).checkRecords, map[Way]string{
		Abort: onlyCleansUp, OnlyReports: changesNothing, Recovery: "nothing may delay the return of the API; a step that needs a record stops",
	}},
	{"the previous kOps can start etcd", (*Runner).checkEtcdVersion, onlyRollbacks},
	{"Auto Scaling keeps the restored nodes", (*Runner).checkHealthCheckType, onlyRollbacks},
	{"the API server admits the probe pods", (*Runner).checkProbePods, map[Way]string{
		Resume: mustEnd, Rollback: mustEnd, Abort: onlyCleansUp, ToGossip: usesOldKops, PrintedCommands: "Muster does not test the network itself",
	}},
	{"the audit and kOps's previews have no blocker", (*Runner).checkUpgrade, onlyAtTheStart},
}

// labChecks is how many of [Checks] need no cluster.
const labChecks = 2

// traitsOfRun returns the traits of this way into the run, as far as the checks so far have found them.
func (r *Runner) traitsOfRun() map[Way]bool {
	q, p := r.request, r.config.Plan.Problem
	forward := q.Direction == journal.Forward && q.History.Status.Control.Abort == nil

	return map[Way]bool{
		Start:    forward && q.isFirstStep(),
		Resume:   forward && !q.isFirstStep(),
		Rollback: q.Direction == journal.Back,
		Abort:    !forward && q.Direction != journal.Back,

		WithKops:        p.Via == plan.Kops,
		WithTerraform:   q.Terraform.Binary != "",
		PrintedCommands: q.OperatorApplies(p.Via),

		Recovery:    r.config.APIDown,
		OnlyReports: q.endsImmediately() && !q.DryRun,
		ToGossip:    p.To == cluster.Gossip,
		DryRun:      q.DryRun,

		NoUpdateLeft: forward && !slices.ContainsFunc(q.stepsLeft(), func(s plan.Planned) bool { return s.ID.Updates() != "" }),
	}
}

func (c Check) appliesTo(ways map[Way]bool) bool {
	for way := range c.Except {
		if ways[way] {
			return false
		}
	}
	return true
}

// A CheckError is the error of one of [Checks].
type CheckError struct{ Err error }

func (e *CheckError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e *CheckError) Unwrap() error { return e.Err }

// IsFinding reports whether a check has failed because it has found something, and not because it could not be made.
func IsFinding(err error) bool {
	return errors.As(err, new(*InputError)) || errors.As(err, new(*reconcile.RefusedError)) || errors.As(err, new(*store.Error))
}

// check makes the checks that apply, until one fails.
func (r *Runner) check(ctx context.Context) error {
	checks := Checks
	if r.request.Lab != nil {
		checks = checks[:labChecks]
	}

	for _, c := range checks {
		if !c.appliesTo(r.traitsOfRun()) {
			continue
		}

		r.reporter.Busy("Checking that " + c.Name)
		err := c.run(r, ctx)
		if err != nil && ctx.Err() == nil {
			return &CheckError{err}
		}
		if err != nil {
			return err
		}
	}

	return nil
}

// lacks returns the error of a run that lacks something. A dry run lists it instead.
func (r *Runner) lacks(what error) error {
	if !r.request.DryRun {
		return &InputError{what}
	}
	r.missing = append(r.missing, what.Error())
	return nil
}

// refuse returns the error of a run that would be unsafe, unless [Request.ListsRefusal] makes it a part of the preview.
func (r *Runner) refuse(why error) error {
	if !r.request.ListsRefusal {
		return why
	}
	r.refusals = append(r.refusals, why.Error())
	return nil
}
