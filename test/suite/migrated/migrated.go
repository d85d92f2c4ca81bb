// Package migrated lets a test tell command suite which cluster it has migrated, in a line of its output.
package migrated

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/show/tested"
)

const prefix = "migrated: "

// Read returns the cluster of the latest run, from the plan that Muster has stored for it. With operatorApplies, the test has run
// the commands that Muster printed.
func Read(ctx context.Context, s store.Store, cluster string, operatorApplies bool) (tested.Cluster, error) {
	run, err := runstate.Current(ctx, s, cluster)
	if err != nil {
		return tested.Cluster{}, fmt.Errorf("read the latest run of %s: %w", cluster, err)
	}
	return tested.ClusterOf(run.Plan.Plan, operatorApplies), nil
}

// Print reports that a cluster was migrated to the end.
func Print(c tested.Cluster) {
	line, _ := json.Marshal(c) // it has only strings
	fmt.Printf("\n%s%s\n", prefix, line)
}

// Find returns the last cluster that [Print] has written to an output; the zero value if there is none.
func Find(output []byte) (c tested.Cluster, err error) {
	if lines := regexp.MustCompile(`(?m)^`+prefix+`(.*)`).FindAllSubmatch(output, -1); lines != nil {
		err = json.Unmarshal(lines[len(lines)-1][1], &c)
	}
	return c, err
}
