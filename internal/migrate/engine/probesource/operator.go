// Package probesource implements the sources from which the API is probed continuously while a plan runs on a real
// cluster: the operator's machine, and pods on workers. A lab has its own (package labexec).
//
// It only measures. The samples of a few workers are merged into one probe source, so that measuring continues while
// workers come and go.
//
// # Invariants
//
//   - Probe pods are removed when Watch returns, and those left by a run that was killed are removed by the next run.
//   - The pods have no permissions in the cluster, no token and no capabilities.
package probesource

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"time"

	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
)

// Operator is the operator's machine, which reaches the API as kubectl does.
type Operator struct{ cfg probe.Config }

var _ probe.ProbeSource = Operator{}

// Kubeconfig is the path from the operator's machine to the server in the kubeconfig.
const Kubeconfig probe.Path = "kubeconfig"

// DefaultInterval is the pause between two probes of a path. Ten a second, as in a lab, are too many over the internet.
const DefaultInterval = 500 * time.Millisecond

const (
	// tryTimeout bounds the first probe of a path, and probeTimeout the others.
	tryTimeout   = 5 * time.Second
	probeTimeout = 2 * time.Second
)

// NewOperator probes the kubeconfig's server and each address once, and returns a probe source for those that answer.
// The others are reported as not measured: it is not an outage if an operator's machine cannot reach a private address.
// It fails if none answers. Addresses must present serverName; interval is the pause between two probes of a path.
func NewOperator(ctx context.Context, kubeconfig *rest.Config, serverName string, addresses []probe.Target, interval time.Duration) (Operator, []journal.Unmeasured, error) {
	targets := append([]probe.Target{{Path: Kubeconfig}}, addresses...)
	configs := []*rest.Config{kubeconfig}
	for _, t := range addresses {
		config := rest.AnonymousClientConfig(kubeconfig) // keeps the proxy and the CA; the credentials are for its own server
		config.Host, config.ServerName = "https://"+t.Addr.String(), serverName
		configs = append(configs, config)
	}
	probers, errs := make([]kube.Prober, len(targets)), make([]error, len(targets))
	var all sync.WaitGroup
	for i, config := range configs {
		all.Go(func() { probers[i], errs[i] = tryPath(ctx, config) })
	}
	all.Wait()
	if err := ctx.Err(); err != nil {
		return Operator{}, nil, err
	}
	cfg := probe.Config{Interval: interval, Send: func(ctx context.Context, t probe.Target) error {
		return probers[slices.Index(targets, t)].Probe(ctx)
	}}
	var missing []journal.Unmeasured
	for i, t := range targets {
		if errs[i] == nil {
			cfg.Targets = append(cfg.Targets, t)
			continue
		}
		at := configs[i].Host
		if u, err := url.Parse(at); err == nil && u.Host != "" {
			at = u.Host
		}
		missing = append(missing, journal.Unmeasured{ProbeSource: fmt.Sprintf("operator, %s at %s", t.Path, at), Why: errs[i].Error()})
	}
	if len(cfg.Targets) == 0 {
		return Operator{}, missing, fmt.Errorf("the API server is unreachable from this machine: %w", errs[0])
	}
	return Operator{cfg}, missing, nil
}

// tryPath returns the prober of a path that answers.
func tryPath(ctx context.Context, config *rest.Config) (kube.Prober, error) {
	first, err := kube.NewProber(config, tryTimeout)
	if err == nil {
		err = first.Probe(ctx)
	}
	if err != nil {
		return kube.Prober{}, err
	}
	return kube.NewProber(config, probeTimeout)
}

// Name returns the name under which probes from the operator's machine are reported.
func (o Operator) Name() string { return probe.OperatorProbeSource }

// Watch probes the API from the operator's machine until ctx ends, and passes each sample to sink.
func (o Operator) Watch(ctx context.Context, sink func(probe.Path, probe.Sample)) error {
	return probe.Watch(ctx, o.cfg, func(s probe.Sample) error {
		sink(s.Path, s)
		return nil
	})
}
