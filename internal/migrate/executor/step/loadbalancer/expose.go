package loadbalancer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// exposePorts returns the action that adds the ports that workers need, such as kops-controller's, to the API's NLB.
func (b balancer) exposePorts(_ context.Context, w step.Snapshot, s plan.Planned) ([]reconcile.Action, error) {
	lb, ok := w.Balancer()
	want, err := step.ExposureOf(w.Manifest, lb.ID)
	if err != nil {
		return nil, err
	}
	ports := step.ExposedPorts(want)
	answers := func(w step.Snapshot) (bool, string) { return checkTargets(w, ports) }
	if ok, _ := answers(w); ok && !w.IncludeDone {
		return nil, nil
	}
	if !ok {
		return nil, errors.New(noBalancer)
	}
	check := "every control-plane node is a working target of the load balancer on " + step.DescribePorts(ports)
	if !b.env.OnAWS() {
		return []reconcile.Action{b.env.ManualAction("listener", b.env.Problem.ExposeAdvice(), check, answers)}, nil
	}
	return []reconcile.Action{{
		ID: "listener", What: s.Title,
		Do: func(ctx context.Context, logf func(string)) error {
			for _, port := range ports {
				logf(fmt.Sprintf("adding port %d to %s: a target group, a listener and security group rules, with the names that kOps 1.36 uses", port, lb.Name))
			}
			return b.env.Infrastructure.Expose(ctx, want)
		},
		Gates: []reconcile.Gate{b.env.BoolGate(check, balancerTimeout, answers)},
	}}, nil
}

// exposeChanges lists the AWS resources that are created or updated to add the workers' ports to the API's NLB.
func (b balancer) exposeChanges(_ context.Context, w step.Snapshot, _ plan.Planned) (all []reconcile.Change, err error) {
	lb, exists := w.Cloud.APIBalancer()
	want, err := step.ExposureOf(w.Manifest, lb.ID)
	if err != nil || !b.env.OnAWS() {
		return nil, err
	}
	name, ports := b.name(w), step.ExposedPorts(want)
	for _, port := range ports {
		if _, listens := lb.Listener(port); listens {
			continue
		}
		service := "kops-controller"
		if port == kops.CiliumEtcdPort {
			service = "etcd-cilium"
		}
		all = append(all,
			step.NewChange(reconcile.Create, "target group", kops.AWSName(service, b.env.Problem.Cluster), fmt.Sprintf("TCP %d on the control-plane nodes", port)),
			step.NewChange(reconcile.Create, "listener", fmt.Sprintf("%s:%d", name, port), "TCP"))
	}
	if !exists || len(lb.SecurityGroups) > 0 {
		for _, group := range append([]string{"masters." + b.env.Problem.Cluster}, want.ControlPlaneGroups...) {
			all = append(all, step.NewChange(reconcile.Update, "security group", group, "allow TCP "+step.DescribePorts(ports)+" from the load balancer"))
		}
		all = append(all, step.NewChange(reconcile.Update, "security group", cmp.Or(want.BalancerGroup, "api-elb."+b.env.Problem.Cluster), "allow all traffic from the workers"))
	}
	return append(all, step.NewChange(reconcile.Update, "load balancer", name, "enable cross-zone load balancing")), nil
}

// checkTargets reports whether every control-plane node is a working target of the load balancer on all the
// ports.
func checkTargets(w step.Snapshot, ports []int) (ok bool, why string) {
	lb, found := w.Balancer()
	if !found {
		return false, noBalancer
	}
	want := w.ControlPlaneSize()
	var descriptions []string
	for _, port := range ports {
		l, found := lb.Listener(port)
		if !found {
			return false, fmt.Sprintf("%s has no listener on port %d", lb.Name, port)
		}
		working, cause := 0, ""
		for _, t := range l.Targets {
			if t.Works() {
				working++
			} else if t.ProbeError != "" {
				cause = ": " + t.ProbeError
			}
		}
		switch {
		case working < want:
			return false, fmt.Sprintf("%d of %d control-plane nodes answer on port %d%s", working, want, port, cause)
		case l.Healthy() == 0:
			descriptions = append(descriptions, fmt.Sprintf("%d of %d control-plane nodes answer on port %d of %s; "+
				"their health checks fail, which is normal before kOps 1.36, and the load balancer then sends traffic to all targets", working, want, port, lb.Name))
		default:
			descriptions = append(descriptions, fmt.Sprintf("%d of %d control-plane nodes answer on port %d of %s (health check: %s)", working, want, port, lb.Name, l.Check))
		}
	}
	return true, strings.Join(descriptions, "; ")
}
