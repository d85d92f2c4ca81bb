package runner

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/migrate/engine/probesource"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
)

// probeSources returns the sources from which the API is probed, and the unusable ones with reasons. It warns if the
// operator's machine is unusable.
func (r *Runner) probeSources(ctx context.Context, seen *cloud.Observation) ([]probe.ProbeSource, []journal.Unmeasured) {
	api, err := kube.Open(r.api)
	if err != nil {
		r.warnf("API availability is not measured, so the run will not stop at downtime: there is no usable kubeconfig")
		return nil, []journal.Unmeasured{{ProbeSource: "operator", Why: err.Error()}, {ProbeSource: "workers", Why: err.Error()}}
	}

	workers, noWorkers := r.workerProbeSources(api.Rest, seen)
	operator, missing, err := r.backends.Probes(ctx, api.Rest, r.internalAPIHostname(), balancerTargets(seen), r.request.ProbeInterval)
	if err != nil {
		r.warnf("API availability is not measured from this machine until the command is started again, so the run will not stop at downtime for kubectl: %v", err)
		return workers, slices.Concat(missing, []journal.Unmeasured{{ProbeSource: "operator", Why: err.Error()}}, noWorkers)
	}
	return append([]probe.ProbeSource{operator}, workers...), append(missing, noWorkers...)
}

func (r *Runner) internalAPIHostname() string { return kops.APIInternalPrefix + r.stored.Spec.Name }

func (r *Runner) observeCloud(ctx context.Context) (*cloud.Observation, error) {
	ctx, cancel := context.WithTimeout(ctx, cloudTimeout)
	defer cancel()
	return r.provider.Observe(ctx)
}

// workerProbeSources returns a probe source for each group that has workers. Empty groups are left out, since a run
// does not start until every source has reported.
func (r *Runner) workerProbeSources(config *rest.Config, seen *cloud.Observation) (all []probe.ProbeSource, missing []journal.Unmeasured) {
	if r.request.ProbeImage == "" {
		return nil, []journal.Unmeasured{{ProbeSource: "workers", Why: "no --probe-image was given"}}
	}

	client, err := typed.New(config)
	if err != nil {
		return nil, []journal.Unmeasured{{ProbeSource: "workers", Why: err.Error()}}
	}

	targets := append([]probe.Target{{Path: probe.ByName, Port: 443}}, preferPrivate(balancerTargets(seen))...)
	args := probesource.Args(r.internalAPIHostname(), targets, r.request.ProbeInterval)
	membership := &probesource.Membership{Observe: r.observeCloud}
	for _, g := range r.stored.Spec.GroupsOf(cluster.RoleNode) {
		workers := probesource.NewWorkers(probesource.Config{Client: client, Group: g.Name, Membership: membership, Image: r.request.ProbeImage, Args: args, Shell: r.config.Shell})
		if hasInstances(seen, g.Name) {
			all = append(all, workers)
		} else {
			missing = append(missing, journal.Unmeasured{ProbeSource: workers.Name(), Why: "the instance group had no worker when the run started"})
		}
	}

	return all, missing
}

func hasInstances(seen *cloud.Observation, group string) bool {
	for _, g := range seen.Groups {
		if g.Name == group && len(g.Living()) > 0 {
			return true
		}
	}
	return false
}

// preferPrivate returns the targets with private addresses, or all if there is none.
func preferPrivate(all []probe.Target) []probe.Target {
	var private []probe.Target
	for _, t := range all {
		if t.Addr.Addr().IsPrivate() {
			private = append(private, t)
		}
	}

	if len(private) == 0 {
		return all
	}
	return private
}

// balancerTargets returns each address of the API's load balancers.
func balancerTargets(seen *cloud.Observation) (targets []probe.Target) {
	for _, lb := range seen.LoadBalancers {
		if lb.Unmanaged {
			continue // it may fail without anything being wrong with the cluster
		}

		for _, a := range lb.Addresses {
			// Each is a path of its own, so that the others do not hide one that fails.
			path := probe.LoadBalancer
			if len(lb.Addresses) > 1 {
				path = probe.Path(fmt.Sprintf("%s %s", probe.LoadBalancer, a))
			}
			targets = append(targets, probe.Target{Path: path, Addr: netip.AddrPortFrom(a, 443)})
		}
	}

	return targets
}
