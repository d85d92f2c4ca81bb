package replace

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// kopsDelete is the [roll.Cloud] outside AWS: `kops delete instance`. kOps is told each instance by name, since on some
// clouds it finds none outdated. With --cloudonly it needs no kubeconfig, and so cannot use that of another cluster.
type kopsDelete struct{ *rollCluster }

var errNoSurge = errors.New("only Auto Scaling groups can surge")

// Detach always fails: only Auto Scaling groups can surge.
func (kopsDelete) Detach(context.Context, roll.Instance) error { return errNoSurge }

// Attach always fails: only Auto Scaling groups can surge.
func (kopsDelete) Attach(context.Context, string, []string, []string, func(context.Context, string) (bool, error)) error {
	return errNoSurge
}

// Deregister first makes the checks of Terminate, so that no node is drained that could not be replaced. On most clouds the instance
// leaves its load balancers only when it is deleted.
func (k kopsDelete) Deregister(ctx context.Context, i roll.Instance, log func(string)) error {
	if err := k.checkSuccessor(ctx, i.ID, log); err != nil {
		return err
	}
	if err := k.deleteInstance(ctx, i.ID, log); err != nil || i.StaysRegistered {
		return err
	}
	return k.changeRegistration(ctx, i.ID, cloud.Deregisterer.Deregister)
}

// StopTraffic always fails: only instances on AWS have a [roll.Target].
func (kopsDelete) StopTraffic(context.Context, roll.Instance) error { return errors.ErrUnsupported }

// Register puts a deregistered instance back into its load balancers.
func (k kopsDelete) Register(ctx context.Context, i roll.Instance) error {
	return k.changeRegistration(ctx, i.ID, cloud.Deregisterer.Register)
}

func (k kopsDelete) changeRegistration(ctx context.Context, id string, change func(cloud.Deregisterer, context.Context, string, cloud.Instance) error) error {
	ctx, cancel := context.WithTimeout(ctx, deregisterTimeout)
	defer cancel()
	w := k.last.Load()
	if w == nil { // in a cleanup while the API is down
		seen, err := k.env.ObserveCloud(ctx)
		if err != nil {
			return err
		}
		w = &seen
	}
	if g, i, found := w.Instance(id); found && w.Deregisterer() != nil {
		return change(w.Deregisterer(), ctx, g.Name, i)
	}
	return nil
}

func (k kopsDelete) Terminate(ctx context.Context, i roll.Instance, log func(string)) error {
	if !slices.Equal(k.first.Load().Manifest, k.last.Load().Manifest) {
		return fmt.Errorf("%s was not terminated: the spec was changed during the run, and kOps would apply that change", i.ID)
	}
	if err := k.checkSuccessor(ctx, i.ID, log); err != nil {
		return err
	}
	if i.Node != nil && kops.On(k.env.Problem.Cloud).ReusesNames {
		deleting, cancel := context.WithTimeout(ctx, step.RequestTimeout)
		defer cancel()
		if err := k.env.Kube.CoreV1().Nodes().Delete(deleting, i.Node.Name, metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("delete Node %s, whose name the new instance reuses: %w", i.Node.Name, err)
		}
	}
	return k.deleteInstance(ctx, i.ID, log, "--yes")
}

// checkSuccessor fails if the cloud would not create a machine in place of an instance, or that machine would not work.
func (k kopsDelete) checkSuccessor(ctx context.Context, id string, log func(string)) error {
	w := *k.last.Load()
	g, _, found := w.Instance(id)
	if !found {
		return nil
	}
	if why := k.env.Problem.WhyNoNewNodes(g.Role, w.Version); why != "" {
		return fmt.Errorf("%s of %s was not deleted, because %s", id, g.Name, why)
	}
	check, err := w.CheckLaunch(ctx, g)
	switch {
	case err != nil:
		return fmt.Errorf("%s was not deleted, because it is unknown whether its successor can be created: %w", id, err)
	case len(check.Problems) > 0:
		return fmt.Errorf("%s of %s was not deleted, because its successor could not be created: %s; see: muster explain MU708", id, g.Name, strings.Join(check.Problems, "; "))
	case len(check.Unread) > 0 && !k.step.Reverts:
		return fmt.Errorf("%s was not deleted, because it is unknown whether its successor can be created: %s", id, strings.Join(check.Unread, "; "))
	}

	k.logNotChecked(log, "new machines", slices.Concat(check.Unread, check.NotChecked))
	return nil
}

func (k kopsDelete) deleteInstance(ctx context.Context, id string, log func(string), flags ...string) error {
	ctx, cancel := context.WithTimeout(ctx, step.UpdateTimeout)
	defer cancel()
	w := *k.last.Load()
	if _, i, found := w.Instance(id); found {
		return k.env.RunLastKops(ctx, w, log, append(k.kopsDeleteInstanceArgs(i), flags...)...)
	}
	return nil
}

func (r *Replacer) kopsDeleteInstanceArgs(i cloud.Instance) []string {
	return []string{"delete", "instance", cmp.Or(i.Link, i.ID), "--name", r.env.Problem.Cluster, "--cloudonly", "--surge=false"}
}

// Commands returns the kOps command that a step runs for each instance that it replaces, which is none on AWS. The step's
// actions cannot tell before the instances are outdated.
func (r *Replacer) Commands(s plan.Planned) []string {
	if r.env.OnAWS() || s.ID.Replaces() == "" {
		return nil
	}
	args := append(r.kopsDeleteInstanceArgs(cloud.Instance{ID: "INSTANCE"}), "--yes")
	if s.Reverts {
		return []string{r.env.OldKopsCommand(args).String()}
	}
	return []string{r.env.Kops.Command(args).String()}
}

// needsRefill reports whether a group lacks instances that only kOps creates, as when kOps was interrupted after
// deleting one.
func (r *Replacer) needsRefill(w step.Snapshot, g cloud.Group) bool {
	return kops.On(r.env.Problem.Cloud).UpdatesAfterDelete && len(g.Existing()) < w.DesiredSize(g)
}

func (r *Replacer) createMissingInstancesAction(w step.Snapshot, g cloud.Group) reconcile.Action {
	args := plan.Update{Overrides: r.env.Shell.LifecycleOverrides}.Args(r.env.Problem.Cluster)
	return reconcile.Action{
		ID: "refill/" + g.Name, Group: g.Name, What: "create the missing instances of " + g.Name, Timeout: step.UpdateTimeout,
		Commands: []string{r.env.LastKops(w).Command(args).String()},
		Do:       func(ctx context.Context, logf func(string)) error { return r.env.RunLastKops(ctx, w, logf, args...) },
		Gates: []reconcile.Gate{r.env.BoolGate(g.Name+" has all its instances", 5*time.Minute, func(w step.Snapshot) (bool, string) {
			g, _ := w.Group(g.Name)
			return !r.needsRefill(w, g), fmt.Sprintf("it has %s of %s", humanize.Thousands(len(g.Existing())), humanize.Thousands(w.DesiredSize(g)))
		})},
	}
}
