package dnscontroller

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/replace"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// rescheduleWithin bounds the wait for dns-controller's pod. If its node has died, it may have to wait for the replacement.
const rescheduleWithin = replace.ControlPlaneTimeout

// isNeeded reports whether only its exemption from pruning keeps dns-controller running for nodes that need it.
func (k Keeper) isNeeded(w step.Snapshot) bool {
	deployed := slices.ContainsFunc(k.env.Problem.Starts, func(s plan.Start) bool { return s.State.DNSControllerDeployed })
	gossips := slices.ContainsFunc(w.GroupsOf(cluster.RoleControlPlane), func(g cloud.Group) bool { return w.Configs[g.Name].Gossip })
	return k.env.Problem.CanKeepDNSController() && deployed && gossips && w.Spec.UsesNoneDNS()
}

// guard makes each action of a step wait until dns-controller is protected and available, and checks that again afterwards. It never
// delays a rollback.
func (k Keeper) guard(_ context.Context, w step.Snapshot, s plan.Planned, actions []reconcile.Action) ([]reconcile.Action, error) {
	if s.Reverts || !k.isNeeded(w) {
		return actions, nil
	}
	for i := range actions {
		a, do := &actions[i], actions[i].Do
		if do == nil {
			continue
		}
		a.Timeout = max(a.Timeout, reconcile.DefaultActionTimeout) + rescheduleWithin
		a.Do = func(ctx context.Context, logf func(string)) error {
			if err := k.await(ctx, logf); err != nil {
				return err
			}
			return do(ctx, logf)
		}
		a.Gates = append(a.Gates, k.availableAndProtectedGate())
	}
	return actions, nil
}

// validate makes a roll of workers wait until dns-controller is available, and stop if it is no longer protected from pruning. It
// never delays a rollback.
func (k Keeper) validate(ctx context.Context, w step.Snapshot, p plan.Planned, s *roll.Snapshot) error {
	if p.Reverts || p.ID.Replaces() != cluster.RoleNode || !k.isNeeded(w) {
		return nil
	}
	switch status, err := k.observe(ctx); {
	case err != nil:
		return err
	case !status.IsProtected():
		s.Fatal = k.unprotectedError(status).Error()
	case !status.Available:
		s.Failures = append(s.Failures, roll.Failure{Subject: "dns-controller", Reason: "is not available: " + k.describeUnavailable()})
	}
	return nil
}

// await waits until dns-controller is available. It fails at once if dns-controller is no longer protected
// from pruning.
func (k Keeper) await(ctx context.Context, logf func(string)) error {
	ctx, cancel := context.WithTimeout(ctx, rescheduleWithin)
	defer cancel()
	var lost error
	reported := false
	err := k.env.PollUntilDone(ctx, "wait for dns-controller", func(ctx context.Context) (string, error) {
		status, err := k.observe(ctx)
		switch {
		case errors.Is(err, step.ErrNoKube):
			lost = err
		case err != nil:
			return "", err
		case !status.IsProtected():
			lost = k.unprotectedError(status)
		case !status.Available:
			if !reported {
				logf("waiting for dns-controller: " + k.describeUnavailable())
				reported = true
			}
			return k.describeUnavailable(), nil
		}
		return "", nil
	})
	return errors.Join(err, lost)
}

func (k Keeper) availableAndProtectedGate() reconcile.Gate {
	return reconcile.Gate{Name: "dns-controller is available and protected from pruning", Within: rescheduleWithin, Every: k.env.Poll, Check: func(ctx context.Context) (journal.Verdict, string) {
		status, err := k.observe(ctx)
		switch {
		case err != nil:
			return reconcile.Undecided(err)
		case !status.IsProtected():
			return journal.Fail, k.unprotectedError(status).Error()
		case !status.Available:
			return journal.Fail, k.describeUnavailable()
		}
		return journal.Pass, "its Deployment has an available pod, and none of its objects has the label by which kOps prunes"
	}}
}

func (k Keeper) describeUnavailable() string {
	return "its Deployment has no available pod; see " + k.env.Shell.Kubectl("-n kube-system describe deployment dns-controller").String()
}

// unprotectedError explains that dns-controller is no longer protected from pruning, and how to fix that.
func (k Keeper) unprotectedError(status Status) error {
	next := "to make kOps deploy it again, roll back: " + k.env.Shell.Muster("rollback").String()
	if len(status.Missing) == 0 {
		next = "before you resume, run: " + KeepCommands(k.env.Shell).String()
	}
	return fmt.Errorf("dns-controller is not protected from pruning (%s), and nodes that use gossip need it to find a new control-plane node; %s", status.WhyUnprotected(), next)
}
