package bykops

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// Auto Scaling registers a new control-plane instance with the load balancer at launch, and kOps's health check of port
// 443 is a TCP connection (v1.36.2:pkg/model/awsmodel/api_loadbalancer.go). kube-apiserver accepts connections while it
// waits for etcd, and answers none. A share of all clients' connections would hang meanwhile, so the instance is kept out
// of the load balancer until its API server is ready.

// admitWhenReady does that for the instance that a group launches next. It registers the instance in any case, also after
// an interruption: the step's checks judge whether it works.
func (e *Executor) admitWhenReady(ctx context.Context, group string, before []member, say func(string)) error {
	isNew := func(m member) bool {
		return !slices.ContainsFunc(before, func(old member) bool { return old.ID == m.ID })
	}
	var successor member
	// await reports whether the successor met a condition in time.
	await := func(met func(world) bool) bool {
		ctx, cancel := context.WithTimeout(ctx, e.JoinWithin)
		defer cancel()
		err := e.wait(ctx, "wait for a new instance of "+group, func(ctx context.Context) (string, error) {
			w, members, err := e.observeMembers(ctx, group)
			at := slices.IndexFunc(members, isNew)
			if err != nil || at < 0 {
				return "none is running", err
			}
			if successor = members[at]; !met(w) {
				return "not yet", nil
			}
			return "", nil
		})
		return err == nil
	}
	if !await(func(w world) bool { return isAPITarget(w, successor.ID) }) || e.apiServerReady(ctx, successor) {
		return ctx.Err()
	}
	id := successor.ID
	say("keeping " + id + " out of the load balancer until its API server is ready")
	deregistering, cancel := context.WithTimeout(ctx, deregisterTimeout)
	defer cancel()
	err := e.Machines.Deregister(deregistering, id)
	if err == nil {
		await(func(world) bool { return e.apiServerReady(ctx, successor) })
	}
	registering, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	return errors.Join(err, e.Machines.Register(registering, id), ctx.Err())
}

// admitAll registers the up-to-date instances of a group that a run which was killed has left out of the load balancer.
func (e *Executor) admitAll(ctx context.Context, group string) error {
	seen, _, err := e.observe(ctx)
	if err != nil {
		return err
	}
	w := world{Cluster: seen}
	g, _ := w.group(group)
	if _, balanced := w.Cloud.APIBalancer(); !balanced {
		return nil
	}
	for _, i := range g.Living() {
		if !isOutdated(i) && targetProblem(w, i) != "" {
			err = errors.Join(err, e.Machines.Register(ctx, i.ID))
		}
	}
	return err
}

func (e *Executor) observeMembers(ctx context.Context, group string) (world, []member, error) {
	seen, _, err := e.observe(ctx)
	if err != nil {
		return world{}, nil, err
	}
	w := world{Cluster: seen}
	g, _ := w.group(group)
	members, err := e.members(ctx, g)
	return w, members, err
}

// apiServerReady does not ask for a Ready Node: the CNI may be waiting for something that only a later action provides.
func (e *Executor) apiServerReady(ctx context.Context, m member) bool {
	if m.node == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	problem, err := e.staticPodProblem(ctx, m.node.Name, []string{"kube-apiserver"})
	return err == nil && problem == ""
}

// isAPITarget reports whether an instance is registered behind port 443 of the API's network load balancer.
func isAPITarget(w world, id string) bool {
	lb, _ := w.Cloud.APIBalancer()
	return slices.ContainsFunc(lb.Listeners, func(l cloud.Listener) bool {
		return l.Port == 443 && slices.ContainsFunc(l.Targets, func(t cloud.Target) bool { return t.ID == id })
	})
}
