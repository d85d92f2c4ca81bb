package bykops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/kops"
	"github.com/muster-dev/muster/internal/migrate/drain"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/report"
	"github.com/muster-dev/muster/internal/words"
)

// rollByName returns the replacement of a role's outdated machines outside AWS. kOps is told each by name, since on some clouds
// it finds none outdated. It can start no machine beside an old one there, so a group is one short meanwhile.
func (e *Executor) rollByName(ctx context.Context, w world, s plan.Planned, role cluster.Role) (all []reconcile.Action, err error) {
	if s.Back {
		if expected, err := e.requireRestored(w, role); err != nil {
			return expected, err
		}
	}
	for _, g := range w.groups(role) {
		if kops.On(e.Problem.Cloud).UpdatesAll && len(g.Existing()) < w.wanted(g) {
			all = slices.Insert(all, 0, e.refill(w, g))
		}
		left, err := e.idleFirst(ctx, g)
		if err != nil {
			return nil, err
		}
		p, err := rolloutOf(w.Manifest, g.Name, g.Desired)
		if err != nil {
			return nil, err
		}
		switch {
		case len(left) == 0:
		case p.manual:
			all = append(all, e.manualReplacement(g, p.manualReason(g)))
		case s.ID != plan.StepCanary:
			for _, i := range left {
				all = append(all, e.replaceByName(g, i, s))
			}
		case len(left) == len(g.Existing()):
			all = append(all, e.replaceByName(g, left[0], s))
		}
	}
	if role == cluster.RoleControlPlane {
		return all, e.orderControlPlane(ctx, w, all)
	}
	return all, nil
}

// wanted returns how many machines a group should have. A scale set's own number shrinks with each that is deleted.
func (w world) wanted(g cloud.Group) int {
	at := slices.IndexFunc(w.Spec.Groups, func(s cluster.Group) bool { return s.Name == g.Name })
	if at < 0 || !kops.On(w.Spec.Cloud).UpdatesAll {
		return g.Desired
	}
	return w.Spec.Groups[at].MinSize
}

// isStale reports whether a machine may boot otherwise than the next of its group.
func isStale(g cloud.Group, i cloud.Instance) bool {
	return isOutdated(i) && (i.Boot == nil || !reflect.DeepEqual(i.Boot, g.Template.Boot))
}

// stale returns the machines to replace, stopped ones too: kOps counts them, and they would start as what they were.
func stale(g cloud.Group) []cloud.Instance {
	return slices.DeleteFunc(g.Existing(), func(i cloud.Instance) bool { return !isStale(g, i) })
}

// idleFirst returns the stale machines of a group, beginning with those that take no pods, as one that an earlier run drained.
func (e *Executor) idleFirst(ctx context.Context, g cloud.Group) ([]cloud.Instance, error) {
	members, err := e.members(ctx, g)
	if err != nil && !errors.Is(err, errNoKube) { // a dry run may do without
		return nil, err
	}
	works := map[string]bool{}
	for _, m := range members {
		works[m.ID] = m.ready()
	}
	var idle, working []cloud.Instance
	for _, i := range stale(g) {
		switch {
		case i.Generation == cloud.GenerationUnknown:
			return nil, fmt.Errorf("nothing says whether %s of %s is outdated; see muster describe cluster %s", i.ID, g.Name, e.Problem.Cluster)
		case works[i.ID]:
			working = append(working, i)
		default:
			idle = append(idle, i)
		}
	}
	return append(idle, working...), nil
}

// refill has kOps make the machines that a group lacks, as when it was interrupted after it had deleted one.
func (e *Executor) refill(w world, g cloud.Group) reconcile.Action {
	return reconcile.Action{
		ID: "refill/" + g.Name, Group: g.Name, What: "kOps makes the machines that " + g.Name + " lacks", Limit: updateTimeout,
		Do: func(ctx context.Context, say func(string)) error {
			return e.lastKops(ctx, w, say, "update", "cluster", "--name", e.Problem.Cluster, "--create-kube-config=false", "--yes")
		},
		Gates: []reconcile.Gate{e.wholeAgain(g, math.MaxInt)},
	}
}

// verifyByName returns the gates of a replacement that an earlier run began. If kOps got no further than to delete, the machine
// is still to be made, and the action for that has them.
func (e *Executor) verifyByName(w world, g cloud.Group, b reconcile.UnverifiedAction) *reconcile.Action {
	a := &reconcile.Action{ID: b.ID, What: b.What, Group: b.Group, Node: b.Node, Canary: b.Canary, Replaces: b.Replaces}
	if kops.On(e.Problem.Cloud).UpdatesAll && len(g.Existing()) < w.wanted(g) {
		return nil
	}
	a.Gates = []reconcile.Gate{e.wholeAgain(g, math.MaxInt)}
	return a
}

func (e *Executor) replaceByName(g cloud.Group, i cloud.Instance, s plan.Planned) reconcile.Action {
	return reconcile.Action{
		ID: "delete/" + i.ID, Group: g.Name, Node: i.ID, Replaces: 1, Canary: s.ID == plan.StepCanary,
		What:  fmt.Sprintf("replace %s (%s) of %s", i.ID, i.Name, g.Name),
		Limit: e.DrainWithin + updateTimeout + 2*(e.JoinWithin+controlPlaneTimeout),
		Do:    func(ctx context.Context, say func(string)) error { return e.drainAndDelete(ctx, g, i, say) },
		Gates: []reconcile.Gate{e.wholeAgain(g, len(stale(g))-1)},
		Abort: func(ctx context.Context) (string, error) {
			node, err := e.nodeOf(ctx, i)
			if err != nil || node == "" {
				return "", err
			}
			return "", drain.Uncordon(ctx, e.Kube, node)
		},
	}
}

// drainAndDelete replaces one machine. With --cloudonly kOps needs no kubeconfig, and so cannot use that of another cluster.
func (e *Executor) drainAndDelete(ctx context.Context, g cloud.Group, i cloud.Instance, say func(string)) error {
	w, err := e.awaitSpare(ctx, g, i)
	if err != nil {
		return err
	}
	// Without --yes kOps only looks the machine up: nothing is drained for a kOps that cannot.
	args := []string{"delete", "instance", cmp.Or(i.Link, i.ID), "--name", e.Problem.Cluster, "--cloudonly", "--surge=false"}
	if err := e.lastKops(ctx, w, say, args...); err != nil {
		return err
	}
	node, err := e.nodeOf(ctx, i)
	if err != nil {
		return err
	}
	if node != "" {
		if err := e.drain(ctx, node, say); err != nil {
			return err
		}
	}
	before := w.Manifest
	if w, err = e.awaitSpare(ctx, g, i); err != nil { // a drain is long enough for another to die
		return err
	}
	if !slices.Equal(before, w.Manifest) {
		return fmt.Errorf("%s stays: somebody else changed the spec meanwhile, which kOps would apply", i.ID)
	}
	if node != "" && kops.On(e.Problem.Cloud).ReusesNames {
		if err := e.Kube.CoreV1().Nodes().Delete(ctx, node, metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("delete node %s, whose name the next machine gets: %w", node, err)
		}
	}
	return e.lastKops(ctx, w, say, append(args, "--yes")...)
}

// nodeOf returns the name of a machine's node; empty if it has none. Failing all else it goes by the address, so that no machine
// is deleted undrained for its node's name.
func (e *Executor) nodeOf(ctx context.Context, i cloud.Instance) (string, error) {
	nodes, err := e.Kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return "", fmt.Errorf("list nodes: %w", err)
	}
	name := ""
	for _, n := range nodes.Items {
		if i.RunsNode(n.Name, n.Spec.ProviderID) {
			return n.Name, nil
		}
		if slices.ContainsFunc(n.Status.Addresses, func(a corev1.NodeAddress) bool { return a.Address == i.Addr.String() }) {
			name = n.Name
		}
	}
	return name, nil
}

// awaitSpare waits until the cluster can do without a machine: the rest of the control plane works, and so does every worker
// that was replaced before. It returns what it saw last.
func (e *Executor) awaitSpare(ctx context.Context, g cloud.Group, i cloud.Instance) (w world, err error) {
	ctx, cancel := context.WithTimeout(ctx, e.JoinWithin+kops.On(e.Problem.Cloud).Admits)
	defer cancel()
	err = e.wait(ctx, i.ID+" stays until the other nodes work", func(ctx context.Context) (string, error) {
		seen, _, err := e.observe(ctx)
		if err != nil {
			return "", err
		}
		w = world{Cluster: seen}
		if v, why := e.checkControlPlane(ctx, w, i.ID); v != report.Pass {
			return why, nil
		}
		for _, other := range w.groups(g.Role) {
			if v, why := e.newOnesWork(ctx, w, other); v != report.Pass {
				return why, nil
			}
		}
		return "", nil
	})
	return w, err
}

// wholeAgain is the gate after a replacement. It also holds the group to at most so many stale machines, so that a roll ends
// whose new machines are as outdated as the old.
func (e *Executor) wholeAgain(g cloud.Group, most int) reconcile.Gate {
	name, within := "the group is whole", e.JoinWithin
	if g.Role == cluster.RoleControlPlane {
		name, within = "the control plane is whole", controlPlaneTimeout+kops.On(e.Problem.Cloud).Admits
	}
	return e.verdictGate(name, within, func(ctx context.Context, w world) (report.Verdict, string) {
		g, ok := w.group(g.Name)
		if !ok {
			return report.Unknown, "the group was not observed"
		}
		if n := len(stale(g)); n > most {
			return report.Fail, fmt.Sprintf("%s still has %d outdated machines", g.Name, n)
		}
		if v, why := e.newOnesWork(ctx, w, g); v != report.Pass || g.Role != cluster.RoleControlPlane {
			return v, why
		}
		return e.checkControlPlane(ctx, w, "")
	})
}

// newOnesWork judges whether a group has all its machines, and each that is not stale is a Ready node.
func (e *Executor) newOnesWork(ctx context.Context, w world, g cloud.Group) (report.Verdict, string) {
	members, err := e.members(ctx, g)
	if err != nil {
		return report.Unknown, err.Error()
	}
	var ready []string
	for _, m := range members {
		switch {
		case isStale(g, m.Instance):
		case m.node == nil || !isReady(m.node):
			return report.Fail, fmt.Sprintf("%s (%s) of %s is no Ready node; journalctl -u kops-configuration there says why", m.ID, m.Name, g.Name)
		default:
			ready = append(ready, m.node.Name)
		}
	}
	if have, want := len(ready)+len(stale(g)), w.wanted(g); have < want {
		return report.Fail, fmt.Sprintf("%s has %d of %d machines", g.Name, have, want)
	}
	return report.Pass, "new and Ready: " + words.Line(strings.Join(ready, " "))
}

// unadmitted says why a load balancer that does not tell how its targets are may not send to a node yet; empty if it has had
// the time for its checks.
func unadmitted(on cluster.Cloud, n *corev1.Node) string {
	wait := kops.On(on).Admits
	for _, c := range n.Status.Conditions {
		if wait > 0 && c.Type == corev1.NodeReady && time.Since(c.LastTransitionTime.Time) < wait {
			return fmt.Sprintf("Ready for less than the %v that the load balancer's checks take", wait)
		}
	}
	return ""
}
