package roll

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/humanize"
)

// cleanup lists the changes that return one group's nodes to service.
type cleanup struct {
	group    string
	uncordon []string
	register []Instance
	// attach are the old instances that go back into the group, in place of the surplus ones, which never registered.
	attach, surplus []string
	// detached are the old instances that stay detached, because their replacements have registered.
	detached []string
	untaint  []string
}

// planCleanups decides how to return the nodes in progress to service. It is a pure function of the view. An instance
// that has a Node is kept even if it is broken: it may run pods, and the operator may want to examine it.
func planCleanups(v *view) (all []cleanup) {
	for _, g := range v.groups {
		if g.rolled {
			all = append(all, planCleanup(v, g))
		}
	}
	return all
}

func planCleanup(v *view, g *groupView) cleanup {
	c := cleanup{group: g.Name}

	var detached []string
	for _, i := range g.instances {
		if i.hasDone(terminate) {
			continue
		}

		touched := i.Outdated && (i.inProgress() || i.staysForNow || v.history.findReplacement(i.ID) != nil)
		isWithheld := i.hasBegun(withholdTraffic) || i.Target != nil && !i.Target.Registered
		isNewMember := !i.Outdated && !i.Detached && !i.Stopped
		switch {
		case touched && i.Detached:
			c.register = append(c.register, i.Instance) // its replacement may not work
			detached = append(detached, i.ID)
		case touched:
			c.register = append(c.register, i.Instance)
			c.attach = append(c.attach, i.ID) // completes an Attach that was interrupted, and otherwise does nothing
		case isWithheld:
			c.register = append(c.register, i.Instance)
		case isNewMember && v.whySafeToTerminate(i) != "":
			c.surplus = append(c.surplus, i.ID)
		}

		if i.Node == nil {
			continue
		}
		if touched || i.Node.Draining {
			c.uncordon = append(c.uncordon, i.Node.Name)
		}
		if i.Node.Tainted || v.history.tainted[i.Node.Name] {
			c.untaint = append(c.untaint, i.Node.Name)
		}
	}

	room := min(len(detached), len(c.surplus)+g.MissingCount())
	c.attach = append(c.attach, detached[:room]...)
	c.detached = detached[room:]

	hasNotSurged := g.Budget.Surge == 0 && room == 0
	if g.ControlPlane || hasNotSurged {
		c.attach = nil
	}
	return c
}

// UnobservedError reports that a cleanup has done all that needs only the cloud, and could not observe the cluster for the rest.
type UnobservedError struct{ why string }

func (e *UnobservedError) Error() string { return e.why }

// CleanUp returns the nodes in progress to service, after [Roll.Run] has failed or its process has died. It removes the successor
// of an unfinished handover, restores the health check, uncordons the nodes, registers them with their load balancers, and attaches them
// again in place of new instances that never registered. It returns a note on what stays as it is.
func (r *Roll) CleanUp(ctx context.Context) (note string, err error) {
	if err := r.Supervisor.CheckLock(ctx); err != nil {
		return "", err
	}

	settled := r.endHandovers(ctx)
	v := r.observe(ctx)
	if v.Unknown == "" {
		note, err = r.returnToService(ctx, v)
		err = errors.Join(settled, err)
		if err == nil && r.Watcher != nil {
			r.Watcher.ReturnedToService(r.detached)
		}
		return note, err
	}

	errs := []error{settled}
	for _, unfinished := range r.history.replacements {
		errs = append(errs, r.Cloud.Register(ctx, Instance{ID: unfinished.ID}))
	}
	if err := errors.Join(errs...); err != nil {
		return "", err
	}

	// An earlier snapshot is good enough to undo something. Each termination needs a fresh one anyway. What fails has the same cause.
	note, _ = r.returnToService(ctx, newView(r.last, r.history, r.Options))
	return note, &UnobservedError{v.Unknown}
}

// endHandovers leaves nothing of either kind of handover.
func (r *Roll) endHandovers(ctx context.Context) error {
	if r.Handover != nil {
		return r.Handover.Settle(ctx)
	}
	return r.endEarlyHandovers(ctx)
}

func (r *Roll) returnToService(ctx context.Context, v *view) (note string, err error) {
	var errs []error
	all := planCleanups(v)

	// The most urgent comes first, in case time runs out.
	for _, c := range all {
		for _, node := range c.uncordon {
			errs = append(errs, r.Cluster.Uncordon(ctx, node))
		}
	}

	var detached []string
	registered := false
	confirm := func(ctx context.Context, id string) (bool, error) {
		ok, err := r.confirmTermination(ctx, id)
		registered = registered || !ok && err == nil
		return ok, err
	}

	for _, c := range all {
		for _, i := range c.register {
			errs = append(errs, r.Cloud.Register(ctx, i))
		}
		if len(c.attach) > 0 {
			errs = append(errs, r.Cloud.Attach(ctx, c.group, c.attach, c.surplus, confirm))
		}
		detached = append(detached, c.detached...)
	}
	if registered && errors.Join(errs...) == nil {
		return r.CleanUp(ctx) // an old instance is detached again
	}

	for _, c := range all {
		errs = append(errs, r.setTaints(ctx, c.untaint, false))
	}

	r.detached = detached
	if len(detached) > 0 {
		note = fmt.Sprintf("Muster has left %s running, because a new node has already registered; a resumed run finishes the replacement", humanize.FirstFew(detached, ", "))
	}
	return note, errors.Join(errs...)
}

// confirmTermination reports whether a surplus instance may be terminated, by a fresh snapshot: it may have registered meanwhile.
func (r *Roll) confirmTermination(ctx context.Context, id string) (bool, error) {
	v := r.observe(ctx)
	if v.Unknown != "" {
		return false, fmt.Errorf("%s was not terminated: %s", id, v.Unknown)
	}

	for _, g := range v.groups {
		at := slices.IndexFunc(g.instances, func(i *instanceView) bool { return i.ID == id })
		if at < 0 {
			continue
		}

		reason, ok := v.mayTerminate(g, g.instances[at])
		if !ok {
			return false, nil
		}

		if err := r.Supervisor.Terminating(id, reason); err != nil {
			return false, err
		}
		err := r.Supervisor.CheckLock(ctx)
		return err == nil, err
	}

	return false, fmt.Errorf("%s was not terminated: the cloud no longer lists it", id)
}
