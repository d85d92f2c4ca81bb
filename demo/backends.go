package main

import (
	"context"
	"io"
	"net/netip"
	"os"
	"slices"
	"time"

	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/engine/probesource"
	"github.com/muster-dev/muster/internal/migrate/executor/check/controllerprobe"
	"github.com/muster-dev/muster/internal/migrate/executor/step/floatingip"
	"github.com/muster-dev/muster/internal/migrate/executor/step/replace"
	"github.com/muster-dev/muster/internal/migrate/executor/terraformexec"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// The names of the kOps binaries on the simulated operator's machine.
const (
	oldKops  = "kops"
	newKops  = "kops-1.36"
	nextKops = "kops-1.37"
)

// backends lead Muster to the simulation instead of the network.
func (s *simulation) backends() runner.Backends {
	return runner.Backends{
		Getenv: os.Getenv,
		Store:  func(context.Context, string, func(string)) (store.Store, error) { return s.store, nil },
		Cloud: func(context.Context, *cluster.Cluster, time.Duration) (cloud.Provider, error) {
			return provider{s.aws}, nil
		},
		AWS: func(context.Context, *cluster.Cluster) (runner.AWSOperator, error) {
			return operator{FakeAWS: s.aws}, nil
		},
		Kops:        s.openKops,
		API:         s.apps,
		Etcd:        func(kube.Config) replace.EtcdProber { return healthyEtcd{} },
		Controllers: func(string, []byte, kube.Config) controllerprobe.Prober { return nil },
		Probes: func(ctx context.Context, api *rest.Config, name string, _ []probe.Target, every time.Duration) (probesource.Operator, []journal.Unmeasured, error) {
			return probesource.NewOperator(ctx, api, name, nil, every) // only the kubeconfig leads to the simulation
		},
	}
}

// provider reads the simulated AWS, whose instances are all in one subnet.
type provider struct{ kopstest.FakeAWS }

const subnetID = "subnet-0a"

func (p provider) Observe(ctx context.Context) (*cloud.Observation, error) {
	seen, err := p.FakeAWS.Observe(ctx)
	if err != nil {
		return nil, err
	}
	for i := range seen.Groups {
		g := &seen.Groups[i]
		g.Subnets, g.Min = []string{subnetID}, min(g.Min, workersInSpec) // only the maximum was raised by hand
	}
	return seen, nil
}

func (provider) Subnets(context.Context, string) ([]cloud.Subnet, error) {
	return []cloud.Subnet{{ID: subnetID, CIDR: netip.MustParsePrefix("10.9.0.0/20"), Free: 4000}}, nil
}

// operator changes the simulated AWS. The demo's plan needs neither floating IPs nor Terraform.
type operator struct {
	kopstest.FakeAWS
	floatingip.Reserver
	terraformexec.TargetGroups
}

// healthyEtcd answers every probe of a member.
type healthyEtcd struct{}

func (healthyEtcd) Probe(_ context.Context, members []netip.AddrPort) []error {
	return make([]error, len(members))
}

// openKops implements [kopsbin.Opener].
func (s *simulation) openKops(_ context.Context, name, state string) (*kopsbin.Kops, kops.Release, error) {
	version, ok := map[string]string{oldKops: oldVersion, newKops: newVersion, nextKops: kops.FirstReleaseWithoutGossip.LatestVersion()}[name]
	if !ok {
		return nil, 0, kopsbin.ErrNotFound
	}
	release, err := kops.ParseRelease(version)
	return &kopsbin.Kops{Path: name, Version: version, State: state, Start: func(ctx context.Context, args []string, out io.Writer) error {
		if slices.Contains(args, "--yes") {
			if err := sleep(ctx, updateTime); err != nil {
				return err
			}
		}
		return s.kops(version).Run(ctx, args, out)
	}}, release, err
}
