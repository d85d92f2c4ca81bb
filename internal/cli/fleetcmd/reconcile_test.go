package fleetcmd

import (
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/fleet"
	"github.com/muster-dev/muster/internal/fleet/wave"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/migrate/tool/awake"
)

func TestAFleetTriesToKeepTheMachineAwakeAndGoesOnWithoutThat(t *testing.T) {
	const name, state = "one.k8s.local", "memory://state"
	member := wave.Cluster{Name: name, State: state, Plan: plan.File{ID: "0123456789abcdef", Plan: plan.Plan{Problem: plan.Problem{Cluster: name}}}}
	waves, err := wave.Arrange([]wave.Cluster{member}, wave.Options{Budget: wave.Budget{Clusters: 1}})
	if err != nil {
		t.Fatal(err)
	}
	f := fleet.Fleet{File: waves, Stores: map[string]store.Store{state: new(mem.Store)}}

	var said strings.Builder
	ctx := runner.WithBackends(t.Context(), runner.Backends{Awake: awake.Caffeinate(filepath.Join(t.TempDir(), "missing"))})
	o := reconcileOptions{yes: true, skip: []string{name}, poll: minPoll}
	err = o.migrateFleetLocally(ctx, console.Streams{Out: io.Discard, Err: &said}, f)

	if err != nil || !strings.Contains(said.String(), "Warning: Muster cannot keep this machine awake") {
		t.Errorf("the fleet has ended with %v, and said %q", err, &said)
	}
}
