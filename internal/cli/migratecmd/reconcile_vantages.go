package migratecmd

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strconv"

	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/lab/probe"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
	"github.com/muster-dev/muster/internal/migrate/report"
	"github.com/muster-dev/muster/internal/migrate/vantage"
)

// vantages returns the places to measure from, and those that cannot measure, with reasons.
func (r liveCluster) vantages(ctx context.Context) ([]reconcile.Vantage, []report.Unmeasured) {
	nowhere := func(err error) []report.Unmeasured {
		return []report.Unmeasured{{Vantage: "operator", Why: err.Error()}, {Vantage: "workers", Why: err.Error()}}
	}
	api, err := kube.Open(r.via())
	if err != nil {
		return nil, nowhere(err)
	}
	roots, server, err := kubeconfigTarget(api.Rest)
	if err != nil {
		return nil, nowhere(err)
	}
	seen, err := r.observeCloud(ctx)
	if err != nil {
		return nil, nowhere(err)
	}
	workers, noWorkers := r.workerVantages(api.Rest, seen)
	operator, missing, err := vantage.NewOperator(ctx, r.apiName(), roots, append([]probe.Target{server}, balancerTargets(seen)...), r.flags.probeEvery)
	if err != nil {
		return workers, slices.Concat(missing, []report.Unmeasured{{Vantage: "operator", Why: err.Error()}}, noWorkers)
	}
	return append([]reconcile.Vantage{operator}, workers...), append(missing, noWorkers...)
}

func (r liveCluster) apiName() string { return "api.internal." + r.spec.Name }

func (r liveCluster) observeCloud(ctx context.Context) (*cloud.Observation, error) {
	ctx, cancel := context.WithTimeout(ctx, statestore.CloudTimeout)
	defer cancel()
	return r.provider.Observe(ctx)
}

// workerVantages returns one for each group that has workers: a run does not begin until each has measured.
func (r liveCluster) workerVantages(config *rest.Config, seen *cloud.Observation) (all []reconcile.Vantage, missing []report.Unmeasured) {
	if r.flags.probeImage == "" {
		return nil, []report.Unmeasured{{Vantage: "workers", Why: "no --probe-image was given"}}
	}
	client, err := typed.New(config)
	if err != nil {
		return nil, []report.Unmeasured{{Vantage: "workers", Why: err.Error()}}
	}
	targets := append([]probe.Target{{Path: probe.ByName, Port: 443}}, preferPrivate(balancerTargets(seen))...)
	args := vantage.Args(r.apiName(), targets, r.flags.probeEvery)
	membership := &vantage.Membership{Observe: r.observeCloud}
	for _, g := range r.spec.GroupsOf(cluster.RoleNode) {
		workers := vantage.NewWorkers(vantage.Config{Client: client, Group: g.Name, Membership: membership, Image: r.flags.probeImage, Args: args})
		if slices.ContainsFunc(seen.Groups, func(s cloud.Group) bool { return s.Name == g.Name && len(s.Living()) > 0 }) {
			all = append(all, workers)
		} else {
			missing = append(missing, report.Unmeasured{Vantage: workers.Name(), Why: "the group had no worker when the run began"})
		}
	}
	return all, missing
}

// preferPrivate returns the targets with private addresses, or all if there is none.
func preferPrivate(all []probe.Target) []probe.Target {
	private := slices.DeleteFunc(slices.Clone(all), func(t probe.Target) bool { return !t.Addr.Addr().IsPrivate() })
	if len(private) == 0 {
		return all
	}
	return private
}

// kubeconfigTarget returns the server of a kubeconfig, and the authorities to check API servers by.
func kubeconfigTarget(config *rest.Config) (*x509.CertPool, probe.Target, error) {
	if err := rest.LoadTLSFiles(config); err != nil {
		return nil, probe.Target{}, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(config.CAData) {
		return nil, probe.Target{}, errors.New("the kubeconfig has no certificate authority to check the API server by")
	}
	u, err := url.Parse(config.Host)
	if err != nil || u.Hostname() == "" {
		return nil, probe.Target{}, errors.New("the kubeconfig's server is no URL")
	}
	port, err := strconv.ParseUint(cmp.Or(u.Port(), "443"), 10, 16)
	if err != nil {
		return nil, probe.Target{}, fmt.Errorf("the kubeconfig's server has the port %q", u.Port())
	}
	return roots, probe.Target{Path: vantage.Kubeconfig, Host: u.Hostname(), Port: uint16(port)}, nil
}

// balancerTargets returns each address of the API's load balancers.
func balancerTargets(seen *cloud.Observation) (targets []probe.Target) {
	for _, lb := range seen.LoadBalancers {
		if lb.Aside {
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
