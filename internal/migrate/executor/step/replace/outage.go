package replace

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/drain"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/recovery"
	"github.com/muster-dev/muster/internal/migrate/executor/check/etcdguard"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/retry"
)

// Recover is that of [reconcile.Recoverer]. It ends by returning the nodes to service that a replacement has left cordoned, since
// the cleanup before the rollback may have had no API.
func (r *Replacer) Recover(ctx context.Context, sup reconcile.Supervisor, j roll.Journal) error {
	if r.env.Kube == nil {
		return step.ErrNoKube
	}
	defer r.env.InvalidateSnapshot()
	c := &downControlPlane{Replacer: r, sup: sup, journal: j}
	if r.env.IsAPIDown(ctx) {
		if h := r.newHandover(sup); h != nil { // a rollback may have been killed in its own
			if err := h.Settle(ctx); err != nil {
				return err
			}
		}
		if h := r.newEarlyHandover(sup); h != nil {
			if err := h.End(ctx); err != nil {
				return err
			}
		}
		if err := recovery.Run(ctx, recovery.Config{Cluster: c, Interval: r.env.Poll, Timeout: r.env.JoinWithin}); err != nil {
			return c.withAdvice(ctx, err)
		}
	}
	if err := sup.APIUp(); err != nil || len(j.Unfinished) > 0 { // then the rollback's own roll is resumed
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, r.env.JoinWithin)
	defer cancel()
	back := time.Now()
	return r.env.PollUntilDone(ctx, "return the drained nodes to service", func(ctx context.Context) (string, error) {
		err := r.uncordonAll(ctx)
		if time.Since(back) < retry.Patience {
			err = step.WhileAPIServerStarts(err)
		}
		return "", err
	})
}

// uncordonAll undoes what a roll has done to the Nodes of running instances.
func (r *Replacer) uncordonAll(ctx context.Context) error {
	nodes, err := r.env.ListNodes(ctx)
	isMarked := func(n *corev1.Node) bool { return drain.IsDraining(n) || drain.IsScheduled(n) || drain.IsClosed(n) }
	if err != nil || !slices.ContainsFunc(nodes.All(), isMarked) {
		return err
	}
	w, err := r.env.ObserveCloud(ctx)
	if err != nil {
		return err
	}

	var patches errgroup.Group
	patches.SetLimit(mostMarks)
	for _, g := range w.Cloud.Groups {
		for _, i := range g.Living() {
			n := nodes.ForInstance(i)
			if n == nil || !isMarked(n) {
				continue
			}

			patches.Go(func() error {
				return errors.Join(drain.Uncordon(ctx, r.env.Kube, n.Name), drain.MarkScheduled(ctx, r.env.Kube, n.Name, false),
					drain.MarkClosed(ctx, r.env.Kube, n.Name, false))
			})
		}
	}

	return patches.Wait()
}

// downControlPlane is a [recovery.Cluster].
type downControlPlane struct {
	*Replacer
	sup     reconcile.Supervisor
	journal roll.Journal
}

func (c *downControlPlane) API(ctx context.Context) recovery.API {
	api, _ := c.env.AskAPI(ctx)
	return api
}

// Instances returns the control plane's instances, and reports the outage. Outside AWS none counts as unproven: there only kOps
// deletes instances, and it needs the API.
func (c *downControlPlane) Instances(ctx context.Context) (all []recovery.Instance, _ error) {
	w, err := c.env.ObserveCloud(ctx)
	if err != nil {
		return nil, err
	}
	described := w.DescribeControlPlane(ctx, nil)
	for _, g := range w.GroupsOf(cluster.RoleControlPlane) {
		for _, i := range g.Living() {
			all = append(all, recovery.Instance{
				MayYetAnswer: slices.ContainsFunc(described, func(s journal.Successor) bool { return s.ID == i.ID && s.MayYetAnswer(time.Now()) }),
				ID:           i.ID, Outdated: i.Generation == cloud.GenerationOld, MayServe: c.mayServe(w, i),
				Unproven: c.env.OnAWS() && c.journal.IsUnproven(i.ID),
			})
		}
	}
	return all, c.sup.APIDown(func() []journal.Successor { return c.describeSuccessors(ctx, w, c.journal) })
}

func (c *downControlPlane) Terminate(ctx context.Context, id, reason string) error {
	if problem := c.knownDataProblem(ctx); problem != "" {
		return fmt.Errorf("%s was not terminated: %s", id, problem)
	}
	if err := c.sup.CheckLock(ctx); err != nil {
		return err
	}
	if err := c.sup.Terminating(id, reason); err != nil {
		return err
	}
	return c.env.Machines.Terminate(ctx, id)
}

// knownDataProblem says why a new instance could get other data for etcd. A failed read does not keep the API down.
func (c *downControlPlane) knownDataProblem(ctx context.Context) (problem string) {
	w, err := c.env.ObserveCloud(ctx)
	if err == nil {
		problem, err = etcdguard.DataProblem(ctx, w.Cluster, false, false)
	}
	if err != nil {
		c.sup.Log("not checked: which data a new control-plane node would get: " + humanize.Line(err.Error()))
	}
	return problem
}

// withAdvice adds what helps to the error of a recovery that is stuck.
func (c *downControlPlane) withAdvice(ctx context.Context, err error) error {
	stuck, ok := errors.AsType[*recovery.StuckError](err)
	switch {
	case !ok || len(stuck.Serving) > 0 || !c.env.OnAWS():
		return err
	case len(stuck.Outdated) > 0:
		return fmt.Errorf("%w; to replace it, run: %s", err, c.env.Shell.AWS("ec2 terminate-instances --instance-ids %s", stuck.Outdated))
	}
	if w, observeErr := c.env.ObserveCloud(ctx); observeErr == nil {
		groups := w.GroupsOf(cluster.RoleControlPlane)
		successors, _ := w.Successors(ctx, groups, nil) // without them the advice is more general
		for _, g := range groups {
			if problems := successors[g.Name].Problems; len(problems) > 0 {
				return fmt.Errorf("%w; a new instance of %s cannot boot: %s", err, g.Name, strings.Join(problems, "; "))
			}
		}
	}
	err = fmt.Errorf("%w; read /var/log/etcd.log on the instance, and check that the etcd volumes are attached: %s",
		err, c.env.Shell.AWS("ec2 describe-volumes --filters Name=tag:KubernetesCluster,Values=%s Name=tag-key,Values=k8s.io/etcd/main", c.env.Problem.Cluster))
	if len(stuck.Restored) == 0 {
		return err
	}
	// Each failed attachment uses up one of five device names (etcd-manager v3.0.20260707:pkg/volumes/aws/volumes.go:44 and 382).
	return fmt.Errorf("%w; etcd-manager gives up after five failed attachments, so when you have fixed the cause, terminate the instance: %s",
		err, c.env.Shell.AWS("ec2 terminate-instances --instance-ids %s", stuck.Restored))
}

// describeSuccessors describes the control plane's instances that have not been seen to work, and the groups that lack one.
func (r *Replacer) describeSuccessors(ctx context.Context, w step.Snapshot, j roll.Journal) []journal.Successor {
	all := w.DescribeControlPlane(ctx, r.env.Machines)
	unproven := slices.DeleteFunc(slices.Clone(all), func(s journal.Successor) bool { return s.ID != "" && !j.IsUnproven(s.ID) })
	if len(unproven) == 0 {
		return all
	}
	return unproven
}
