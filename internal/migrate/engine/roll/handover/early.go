package handover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster/room"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/timing"
)

// ControlPlane is one observation of a control plane with several nodes.
type ControlPlane struct {
	Members []Member
	// Obstacle says why no successor may run beside its old instance; empty if one may.
	Obstacle string
	// PassingStrictCheck are the instances that the load balancer finds healthy by the check of [Cloud.TightenHealthCheck].
	PassingStrictCheck []string
}

// Member is a group of the control plane, with the means to change it. All groups share the load balancer's health check.
type Member struct {
	Group
	Cloud Cloud
}

// Early replaces one of several control-plane nodes after the other. It is not safe for concurrent use.
//
// The health check is strict from the first launch until [Early.End], so it also keeps requests from a successor after the old instance
// has gone.
type Early struct {
	Config
	observe func(context.Context) (ControlPlane, error)
	// current is the replacement in progress; nil if there is none.
	current *succession
	// hasPassedTrial is true once the working nodes have passed the strict check for [trialTime].
	hasPassedTrial bool
}

// NewEarly returns the handovers of a control plane. It makes no API calls. observe has a deadline of its own.
func NewEarly(observe func(context.Context) (ControlPlane, error), c Config) *Early {
	return &Early{Config: c, observe: observe}
}

// trialTime is how long a target has to stay healthy until it is known to pass a new check. It would have failed two by then, which are 10 s
// apart (kOps v1.36.3:pkg/model/awsmodel/api_loadbalancer.go:335), and of which each may take 10 s (the default of an NLB).
const trialTime = 45 * time.Second

// Launch returns when the group of an old instance has launched its successor. If that has to wait for the termination instead, Launch
// says why, and leaves the group as it was. The caller has called [Early.Settle].
func (e *Early) Launch(ctx context.Context, group, old string) (whyNot string, _ error) {
	cp, err := e.observe(ctx)
	if err != nil || cp.Obstacle != "" {
		return cp.Obstacle, err
	}
	member, found := lists.Find(cp.Members, func(m Member) bool { return m.Name == group })
	if !found {
		return "", fmt.Errorf("instance group %s was not observed", group)
	}

	whyNot, err = e.tryStrictCheck(ctx, cp, member.Cloud, old)
	if err != nil {
		return "", err
	}
	if whyNot != "" {
		return whyNot, member.Cloud.RestoreHealthCheck(ctx)
	}

	if err := e.CheckLock(ctx); err != nil {
		return "", err
	}
	e.current = &succession{Config: e.Config, cloud: member.Cloud}
	err = e.launchSuccessor(ctx, old)
	if failed, ok := errors.AsType[*BootError](err); ok && room.IsLacking(failed.launchFailure) {
		return "there is no room for both: " + failed.launchFailure, member.Cloud.Shrink(ctx)
	}

	return "", err
}

// tryStrictCheck tightens the health check, and says why the load balancer cannot be left that way; empty if it can. An API server that
// allows only TLS 1.3 fails the check although it works. The load balancer then has no healthy target, and so keeps sending to all.
func (e *Early) tryStrictCheck(ctx context.Context, cp ControlPlane, cloud Cloud, old string) (whyNot string, err error) {
	if e.hasPassedTrial && len(cp.failingStrictCheck(old)) == 0 {
		return "", nil
	}

	e.Log("checking for " + humanize.Duration(trialTime) + " that the API servers pass a health check over HTTPS, which keeps requests from a successor that boots")
	if err := cloud.TightenHealthCheck(ctx); err != nil {
		return "the load balancer's health check could not be changed: " + humanize.Line(err.Error()), nil
	}

	for ends := time.Now().Add(trialTime); time.Now().Before(ends); {
		if err := timing.Sleep(ctx, min(e.Interval, time.Until(ends))); err != nil {
			return "", err
		}
		if cp, err = e.observe(ctx); err != nil {
			return "", err
		}
		if failing := cp.failingStrictCheck(old); len(failing) > 0 {
			return "the load balancer does not find " + humanize.FirstFew(failing, ", ") + " healthy by a check over HTTPS", nil
		}
	}

	e.hasPassedTrial = true
	return "", nil
}

// failingStrictCheck returns the instances that have to serve while an old one is replaced, and do not pass the strict check. An earlier
// process may have deregistered the old one.
func (cp ControlPlane) failingStrictCheck(old string) (ids []string) {
	for _, m := range cp.Members {
		for _, i := range m.Instances {
			if i.Running && i.ID != old && !slices.Contains(cp.PassingStrictCheck, i.ID) {
				ids = append(ids, i.ID)
			}
		}
	}

	return ids
}

func (e *Early) launchSuccessor(ctx context.Context, old string) error {
	if err := e.current.enlargeGroup(ctx); err != nil {
		return err
	}

	for began := time.Now(); time.Since(began) < e.BootTimeout; {
		if err := e.current.findSuccessor(ctx, old); err != nil || e.current.successor.ID != "" {
			return err
		}
		if err := timing.Sleep(ctx, e.Interval); err != nil {
			return err
		}
	}

	return &BootError{why: fmt.Sprintf("no successor of %s was launched within %s", old, humanize.Duration(e.BootTimeout))}
}

// Check fails unless the successor that [Early.Launch] has launched is going to take over.
func (e *Early) Check(ctx context.Context, old string) error {
	if e.current == nil {
		return &BootError{why: "the successor of " + old + " no longer runs"}
	}
	return e.current.checkSuccessor(ctx, old)
}

// Complete terminates the old instance. The caller has just called [Early.Check].
func (e *Early) Complete(ctx context.Context, old string) error {
	if err := e.current.retire(ctx, old); err != nil {
		return err
	}

	return e.current.cloud.Shrink(ctx)
}

// Settle leaves one instance in each group that a handover has enlarged, and otherwise does nothing. It does not need the API. It registers
// no instance, since the old one may have been drained.
func (e *Early) Settle(ctx context.Context) error {
	_, err := e.settleGroups(ctx)
	return err
}

// End is [Early.Settle], and then restores the health check.
func (e *Early) End(ctx context.Context) error {
	cp, err := e.settleGroups(ctx)
	if err != nil || len(cp.Members) == 0 {
		return err
	}
	if err := e.CheckLock(ctx); err != nil {
		return err
	}

	e.hasPassedTrial = false
	return cp.Members[0].Cloud.RestoreHealthCheck(ctx)
}

func (e *Early) settleGroups(ctx context.Context) (ControlPlane, error) {
	e.current = nil

	cp, err := e.observe(ctx)
	if err != nil {
		return cp, err
	}

	for _, m := range cp.Members {
		if !m.Enlarged {
			continue
		}

		s := succession{Config: e.Config, cloud: m.Cloud}
		if err := s.removeSurplus(ctx, m.Group, nil); err != nil {
			return cp, err
		}
		if err := m.Cloud.Shrink(ctx); err != nil {
			return cp, err
		}
	}

	return cp, nil
}
