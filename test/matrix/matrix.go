// Package matrix has the table of clusters that `make matrix` tests, as root.
//
// For each row, the real kOps creates a cluster on an emulated cloud. The built muster migrates it part of the way, rolls
// it back, and migrates it to the end. The API server is real, and so is OpenTofu. The nodes are fakes.
//
// TestMatrix of test/cluster runs the rows on AWS, and TestMatrix of test/clouds runs the others. Command suite starts one process for each
// row, and records its result.
package matrix

import (
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/show/tested"
	"github.com/muster-dev/muster/test/suite/migrated"
)

// A Row is a cluster, and the way in which it is migrated.
type Row struct {
	Name  string
	Cloud cluster.Cloud
	// FirstKops has last updated the cluster, and LastKops migrates it.
	FirstKops, LastKops string
	ControlPlaneNodes   int
	// Balancer is what the API has before the migration. It is set only on AWS.
	Balancer Balancer
	// Terraform means that OpenTofu applies what kOps generates, and that Muster runs OpenTofu.
	Terraform bool
	// HybridFirst means that an earlier run has migrated the workers to hybrid mode.
	HybridFirst bool
	// Flags are those of kops create cluster beyond the above, and With says in words what else is special.
	Flags []string
	With  string
	// Steps are the IDs of the plan's steps. The row fails if Muster plans others.
	Steps string
}

// A Balancer is a kind of load balancer for the API on AWS, in words.
type Balancer string

// The kinds of load balancers. A cluster without one is migrated with --create-balancer.
const (
	NLB        Balancer = "NLB"
	Classic    Balancer = "Classic Load Balancer"
	NoBalancer Balancer = "no load balancer"
)

// Find returns the row with a name. It panics if there is none.
func Find(name string) Row {
	return Rows[slices.IndexFunc(Rows, func(r Row) bool { return r.Name == name })]
}

// WantPlan checks that the cluster's latest run has the row's steps and releases, and returns the cluster as its plan describes it.
func (r Row) WantPlan(t *testing.T, s store.Store, clusterName string) tested.Cluster {
	t.Helper()
	c, err := migrated.Read(t.Context(), s, clusterName, false)
	if err != nil {
		t.Fatal(err)
	}
	if c.Steps != r.Steps || c.FirstKops != r.FirstKops || c.LastKops != r.LastKops {
		t.Errorf("the plan goes from kOps %s to %s with the steps\n%s\nwant from kOps %s to %s with\n%s", c.FirstKops, c.LastKops, c.Steps, r.FirstKops, r.LastKops, r.Steps)
	}

	c.Networking = "" // no add-on runs on fake nodes
	return c
}
