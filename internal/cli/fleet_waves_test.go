package cli_test

import (
	"context"
	"os"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/muster-dev/muster/internal/fleet/wave"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// waves STATE PLAN... writes waves.yaml of plan files, for which muster fleet plan would need a cloud.
func waves(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: waves STATE PLAN...")
	}
	var members []wave.Cluster
	for _, file := range args[1:] {
		p, err := plan.Read(context.Background(), file, []byte(ts.ReadFile(file)), "")
		ts.Check(err)
		members = append(members, wave.Cluster{Name: p.Problem.Cluster, State: args[0], Plan: p})
	}
	f, err := wave.Arrange(members, wave.Options{Budget: wave.Budget{Clusters: 3}})
	ts.Check(err)
	data, err := f.YAML()
	ts.Check(err)
	ts.Check(os.WriteFile(ts.MkAbs("waves.yaml"), data, 0o600))
}
