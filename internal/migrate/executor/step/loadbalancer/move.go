package loadbalancer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/audit/probe"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/engine/roll/recovery"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// A move is that of the API's clients from a load balancer that a step takes out of service to the one that remains.
type move struct{ from, to cloud.LoadBalancer }

// movesOf returns those of the step detach-balancer, or else those to the NLB.
func movesOf(w step.Snapshot, id plan.StepID) []move {
	nlb, _ := w.Balancer()
	return lists.Map(w.Cloud.ClassicBalancers(), func(classic cloud.LoadBalancer) move {
		if id.DetachesLoadBalancer() {
			return move{nlb, classic}
		}
		return move{classic, nlb}
	})
}

func kubeconfigHost(env *step.Env) string {
	if env.Kube == nil {
		return ""
	}
	return env.Kube.CoreV1().RESTClient().Get().URL().Hostname()
}

// isInKubeconfig reports whether the kubeconfig's server is a load balancer, or a name that leads to it.
func isInKubeconfig(ctx context.Context, env *step.Env, lb cloud.LoadBalancer) bool {
	return probe.LeadsTo(ctx, env.Resolver, kubeconfigHost(env), lb.DNSName) == cloud.Yes
}

// MoveRequests makes this process use the load balancer that remains after a step, if its kubeconfig leads to the one that the step takes
// out of service. It changes no file. It fails, and moves nothing, if the API does not answer there.
func MoveRequests(ctx context.Context, env *step.Env, s plan.Planned, logf func(string)) error {
	w, err := env.ObserveCloud(ctx)
	if err != nil || env.Route == nil {
		return err
	}
	m, found := lists.Find(movesOf(w, s.ID), func(m move) bool { return isInKubeconfig(ctx, env, m.from) })
	switch {
	case !found:
		env.Route.Reset()
		return nil
	case env.Route.Destination() == m.to.DNSName:
		return nil
	}
	env.Route.Move(kubeconfigHost(env), m.to.DNSName)
	if api, err := env.AskAPI(ctx); api == recovery.Unreachable {
		env.Route.Reset()
		return fmt.Errorf("this machine would lose the API, which does not answer it at %s: %s", m.to.DNSName, humanize.Line(err.Error()))
	}
	typed.CloseIdleConnections(env.Kube)
	logf("Muster now reaches the API at " + m.to.DNSName + "; your kubeconfig still has " + kubeconfigHost(env))
	return nil
}

// PrepareMove moves this process to the NLB before a step that deletes the Classic Load Balancer. It tries that earlier, once the control
// plane has a certificate for the NLB, so that the count of connections at the last approval lacks Muster's own. It also notes where the
// operator's names lead.
func PrepareMove(ctx context.Context, env *step.Env, s plan.Planned, logf func(string)) error {
	if err := noteNamesBefore(ctx, env, s); err != nil {
		return err
	}

	hasCertificate := env.ComesAfter(s, func(id plan.StepID) bool { return id.ReplacesAll(cluster.RoleControlPlane) })
	switch {
	case s.ID.DeletesLoadBalancer():
		return MoveRequests(ctx, env, s, logf)
	case env.Route == nil:
		return nil
	case s.Reverts: // whose control plane gets the old certificate again
		env.Route.Reset()
		return nil
	case !hasCertificate, env.Route.Destination() != "", !slices.ContainsFunc(env.Steps, plan.StepID.DeletesLoadBalancer):
		return nil
	}
	if err := MoveRequests(ctx, env, s, logf); err != nil {
		logf("warning: " + err.Error())
	}
	if env.Route.Destination() == "" {
		return nil
	}
	r, err := readRecord(ctx, env)
	if err != nil {
		return err
	}
	r.Moved = time.Now()
	return env.WriteJSON(ctx, stored(env), r)
}

// AwaitMovedNames extends the steps that take a load balancer out of service. They wait until none of the operator's names leads to it,
// and then until the old records have expired.
func AwaitMovedNames(steps step.Table, env *step.Env) {
	for id, s := range steps {
		if id.DeletesLoadBalancer() || id.DetachesLoadBalancer() {
			steps[id] = step.Step{Actions: balancer{env}.moveNames}.Then(s)
		}
	}
}

// MoveNames returns the same wait for a step that the operator performs; none if the step need not wait.
func MoveNames(ctx context.Context, env *step.Env, s plan.Planned) ([]reconcile.Action, error) {
	if !s.ID.DeletesLoadBalancer() && !s.ID.DetachesLoadBalancer() {
		return nil, nil
	}
	w, err := env.ObserveCloud(ctx)
	if err != nil {
		return nil, err
	}
	return balancer{env}.moveNames(ctx, w, s)
}

func (b balancer) moveNames(ctx context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	check := func(ctx context.Context, w step.Snapshot) (journal.Verdict, string) {
		for _, m := range movesOf(w, s.ID) {
			if leading, _ := namesOf(ctx, b.env, w, m.from); len(leading) > 0 && hasTargets(m.from) {
				return journal.Fail, fmt.Sprintf("point %s at %s instead of %s, and wait until this machine resolves that", joinFirstFew(leading), m.to.DNSName, m.from.DNSName)
			}
		}
		return journal.Pass, "as this machine resolves them"
	}

	r, err := readRecord(ctx, b.env)
	if err != nil {
		return nil, err
	}

	moveRecords := reconcile.Action{
		ID: "names", What: "move your DNS records to the other load balancer", Manual: true,
		Do: func(ctx context.Context, _ func(string)) error {
			_, err := noteNames(ctx, b.env, w, s.ID)
			return err
		},
		Gates: []reconcile.Gate{b.env.VerdictGate("none of your DNS names leads to the load balancer", 0, check)},
	}
	switch f := followNames(ctx, b.env, w, s.ID, r.Names); {
	case len(f.leading) > 0 || w.IncludeDone:
		return []reconcile.Action{moveRecords, ttlAction(b.env, w, s.ID)}, nil
	case len(f.cached) > 0:
		return []reconcile.Action{ttlAction(b.env, w, s.ID)}, nil
	}

	return nil, nil
}

// namesOf returns the operator's own names for the API, from the spec and the kubeconfig, that lead to a load balancer, and those of
// which this machine cannot tell.
func namesOf(ctx context.Context, env *step.Env, w step.Snapshot, lb cloud.LoadBalancer) (leading, unknown []string) {
	for _, name := range w.Features.Spec.OwnAPINames(kubeconfigHost(env)) {
		if strings.EqualFold(name, lb.DNSName) { // which is no record of the operator's
			continue
		}
		switch probe.LeadsTo(ctx, env.Resolver, name, lb.DNSName) {
		case cloud.Yes:
			leading = append(leading, name)
		case cloud.Unknown:
			unknown = append(unknown, name)
		case cloud.No:
		}
	}
	if len(unknown) == 0 || env.Infrastructure == nil {
		return leading, unknown
	}
	records, _ := namesInAccount(ctx, env, lb) // which has the private zones; without it, the names stay unknown
	unknown = slices.DeleteFunc(unknown, func(name string) bool {
		isRecord := slices.ContainsFunc(records, func(record string) bool { return strings.EqualFold(record, name) })
		if isRecord {
			leading = append(leading, name)
		}
		return isRecord
	})
	return leading, unknown
}

// hasTargets is also true if they could not be read.
func hasTargets(lb cloud.LoadBalancer) bool {
	l, _ := lb.Listener(kops.APIPort)
	return l.Targets == nil || len(l.Targets) > 0
}

const (
	// deregistrationTimeout bounds the wait until a detached load balancer takes no new connection. Targets that somebody has registered
	// by hand stay for ever.
	deregistrationTimeout = 2 * time.Minute
	// reconnectTimeout is how long the API may fail to answer afterwards.
	reconnectTimeout = 30 * time.Second
)

// checkAPIWithout follows the detachment of a load balancer. Unless the API then answers a new connection, it attaches the load balancer
// again, and fails.
func checkAPIWithout(ctx context.Context, env *step.Env, detached cloud.LoadBalancer, logf func(string)) error {
	if env.Kube == nil {
		return nil
	}
	waiting, cancel := context.WithTimeout(ctx, deregistrationTimeout)
	defer cancel()
	_ = env.PollUntilDone(waiting, "", func(ctx context.Context) (string, error) {
		w, err := env.ObserveCloud(ctx)
		if err != nil {
			return "", err
		}
		lb, _ := lists.Find(w.Cloud.LoadBalancers, func(lb cloud.LoadBalancer) bool { return lb.ID == detached.ID })
		if l, _ := lb.Listener(kops.APIPort); l.Healthy() > 0 {
			return "it still has targets", nil
		}
		return "", nil
	})
	asking, cancel := context.WithTimeout(ctx, reconnectTimeout)
	defer cancel()
	err := env.PollUntilDone(asking, "reach the API without "+detached.Name, func(ctx context.Context) (string, error) {
		typed.CloseIdleConnections(env.Kube)
		if api, err := env.AskAPI(ctx); api == recovery.Unreachable {
			return "", err
		}
		return "", nil
	})
	if err == nil || ctx.Err() != nil {
		return err
	}
	logf("attaching " + detached.Name + " again, because the API does not answer this machine without it")
	err = fmt.Errorf("%s was not deleted, because the kubeconfig seems to lead there, perhaps through a proxy or a tunnel; could not %w", detached.Name, err)
	return errors.Join(err, env.Infrastructure.Reattach(ctx, detached))
}
