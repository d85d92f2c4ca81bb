package kopsexec

import (
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// The scenario classic-1 follows the advice on real nodes.
func TestOnlyGossipingWorkersOfKops136LoseTheirSeeds(t *testing.T) {
	gossip, hybrid := &cloud.BootConfig{ConfigBase: "s3://state/lyra.k8s.local"}, &cloud.BootConfig{Servers: []string{"https://10.0.0.9:3988/"}}
	for _, c := range []struct {
		version string
		workers *cloud.BootConfig
		warns   bool
	}{{kopstest.Version, gossip, true}, {kopstest.Version, hybrid, false}, {"1.35.2", gossip, false}} {
		seen := &cloud.Observation{Groups: []cloud.Group{{Role: cluster.RoleNode, Template: cloud.Template{Boot: c.workers}}}}
		if got := describeLostSeeds(step.Snapshot{Cluster: &observe.Cluster{Version: c.version, Cloud: seen}}); (got != "") != c.warns {
			t.Errorf("kOps %s, workers with %+v: %q", c.version, c.workers, got)
		}
	}
}
