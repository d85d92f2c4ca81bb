package kopsexec

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

const noBalancer = "the API has no Network Load Balancer"

// makeBalancer returns a manual action: a load balancer costs money and changes the network, so the operator creates it
// with kOps.
func (e *Executor) makeBalancer(_ context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
	made := func(w snapshot) (bool, string) {
		lb, ok := w.balancer()
		if !ok {
			return false, noBalancer + "; " + e.balancerCreationInstructions()
		}
		l, _ := lb.Listener(443)
		want := w.controlPlaneSize()
		return l.Healthy() >= want, fmt.Sprintf("%d of %d control-plane nodes are healthy on port 443 of %s", l.Healthy(), want, lb.Name)
	}
	if ok, _ := made(w); ok && !w.includeDone {
		return nil, nil
	}
	a := e.manualAction("balancer", s.Title, "every control-plane node is a healthy target of the NLB on port 443", made)
	a.Do = func(ctx context.Context, logf func(string)) error { return e.awaitBalancerHealthy(ctx, made, logf) }
	return []reconcile.Action{a}, nil
}

func (e *Executor) balancerCreationInstructions() string {
	if e.Terraform != nil {
		return "create it with the commands of this step, which a dry run lists: muster reconcile cluster " + e.ClusterArgs
	}
	return "set spec.api.loadBalancer.class to Network, then run with the kOps version that last updated the cluster: " +
		e.suggestKops(e.OldKops, "update") + " --create-kube-config=false --yes"
}

// balancerTimeout is how long a new load balancer may take until every target is
// healthy: two minutes to be provisioned, then health checks.
const balancerTimeout = 10 * time.Minute

// awaitBalancerHealthy waits until an existing load balancer has healthy targets. A missing load balancer and a timeout
// are left for the action's gate to report.
func (e *Executor) awaitBalancerHealthy(ctx context.Context, made func(snapshot) (bool, string), logf func(string)) error {
	waiting, cancel := context.WithTimeout(ctx, balancerTimeout)
	defer cancel()
	reported := ""
	err := e.pollUntilDone(waiting, "wait for the load balancer", func(ctx context.Context) (string, error) {
		w, err := e.observe(ctx)
		if err != nil {
			return "", err
		}
		ok, pending := made(w)
		if _, there := w.balancer(); ok || !there {
			return "", nil
		}
		if pending != reported {
			logf(pending)
			reported = pending
		}
		return pending, nil
	})
	if ctx.Err() != nil {
		return err
	}
	return nil
}

// exposePorts returns the action that adds the ports that workers need, such as kops-controller's, to the API's NLB.
func (e *Executor) exposePorts(_ context.Context, w snapshot, s plan.Planned) ([]reconcile.Action, error) {
	lb, ok := w.balancer()
	want, err := exposureOf(w.Manifest, lb.ID)
	if err != nil {
		return nil, err
	}
	ports := exposedPorts(want)
	answers := func(w snapshot) (bool, string) { return w.checkBalancerTargets(ports) }
	if ok, _ := answers(w); ok && !w.includeDone {
		return nil, nil
	}
	if !ok {
		return nil, errors.New(noBalancer)
	}
	check := "every control-plane node is a working target of the load balancer on " + portList(ports)
	if e.Infrastructure == nil {
		return []reconcile.Action{e.manualAction("listener", s.Title, check, answers)}, nil
	}
	return []reconcile.Action{{
		ID: "listener", What: s.Title,
		Do: func(ctx context.Context, logf func(string)) error {
			for _, port := range ports {
				logf(fmt.Sprintf("adding port %d to %s: a target group, a listener and security group rules, with the names that kOps 1.36 uses", port, lb.Name))
			}
			return e.Infrastructure.Expose(ctx, want)
		},
		Gates: []reconcile.Gate{e.boolGate(check, 5*time.Minute, answers)},
	}}, nil
}

// restoreCrossZone enables cross-zone load balancing again, which every update by a kOps before 1.36 disables. Without
// it, an address of the load balancer is unreachable while its zone's control-plane node is down, and migrated workers
// still use it.
func (e *Executor) restoreCrossZone(ctx context.Context, w snapshot, logf func(string)) error {
	lb, _ := w.balancer()
	if _, exposed := lb.Listener(kops.ControllerPort); !exposed || e.Infrastructure == nil {
		return nil
	}
	want, err := exposureOf(w.Manifest, lb.ID)
	if err != nil {
		return err
	}
	logf("re-enabling cross-zone load balancing on " + lb.Name + ", for the workers that still use it")
	return e.Infrastructure.Expose(ctx, want)
}

// exposedPorts returns the load balancer ports that workers use in addition to the API's.
func exposedPorts(want cloud.Exposure) []int {
	if want.CiliumEtcd {
		return []int{kops.ControllerPort, kops.CiliumEtcdPort}
	}
	return []int{kops.ControllerPort}
}

// exposureOf reads from the cluster's manifest which ports the load balancer must serve, and through which security
// groups.
func exposureOf(manifest []byte, balancer string) (cloud.Exposure, error) {
	want := cloud.Exposure{Balancer: balancer}
	for _, d := range spec.Documents(manifest) {
		var doc struct {
			Kind string
			Spec struct {
				API struct {
					LoadBalancer struct {
						SecurityGroupOverride string `yaml:"securityGroupOverride"`
					} `yaml:"loadBalancer"`
				}
				Networking struct {
					Cilium struct {
						EtcdManaged bool `yaml:"etcdManaged"`
					}
				}
				Role                  string
				SecurityGroupOverride string `yaml:"securityGroupOverride"`
			}
		}
		if err := spec.Decode(d.Data, &doc); err != nil {
			return want, fmt.Errorf("read the security groups of the load balancer: %w", err)
		}
		own := doc.Spec.SecurityGroupOverride
		switch {
		case doc.Kind == "Cluster":
			want.CiliumEtcd = doc.Spec.Networking.Cilium.EtcdManaged
			want.BalancerGroup = doc.Spec.API.LoadBalancer.SecurityGroupOverride
		case own == "":
		case doc.Spec.Role == string(cluster.RoleNode):
			want.WorkerGroups = append(want.WorkerGroups, own)
		case doc.Spec.Role == "Master" || doc.Spec.Role == string(cluster.RoleControlPlane):
			want.ControlPlaneGroups = append(want.ControlPlaneGroups, own)
		}
	}
	return want, nil
}
