package plan

import (
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloudinit"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
	"github.com/muster-dev/muster/internal/shell"
)

// Options are what a plan is made for. The zero value of a field is its default.
type Options struct {
	To                 cluster.DNSMode // default: None
	Via                Executor        // default: Terraform if it seems to manage the cluster, else Kops
	Endpoints          Endpoints       // default: Balancer
	ToKops             kops.Release    // default: kops.MigrationRelease
	NoTemporaryChanges bool
	CreateBalancer     bool // implied where the spec has a load balancer
	// MaxAway limits the workers that are away at once in all groups together. Default: the spec's rollingUpdate.
	MaxAway limit.Amount
	// KeepsKopsLimit gives a group whose spec sets no limit the default of kOps, in place of launching its successors together.
	KeepsKopsLimit bool
	// Soak is how long the first pod of a workload runs on a new worker before most others follow. Default: [limit.DefaultSoak].
	Soak *time.Duration
	// KopsVersion is that of the binary that migrates. Default: the patch that Muster advises.
	KopsVersion string
	// PreviousKops is the version that last updated the cluster. Default: the latest patch of its release.
	PreviousKops string
	// Assumed: nothing says which release configured the cluster, so that it is [kops.AssumedRelease].
	Assumed bool
	// Nodes holds what a running node shows of cloud-init, by instance group.
	Nodes map[string]cloudinit.Evidence
	// BalancedServices counts the Services that have a load balancer, and LocalServices those of them with externalTrafficPolicy Local.
	BalancedServices, LocalServices int
	// ControlPlaneAddons is [Problem.ControlPlaneAddons].
	ControlPlaneAddons []string
	// Shell is how the commands in blockers reach the cluster. Default: by its name alone.
	Shell shell.Target

	// Planned says that a plan has decided whether it is an upgrade, and which groups get the boothook.
	Planned       bool
	Upgrade       bool
	PreserveHosts []string
}

// LeavesGossip reports whether the options ask for a migration of a real cluster that gossips. The audit checks the versions of
// such a cluster, and knows its upgrade path.
func (a Options) LeavesGossip(from cluster.DNSMode) bool {
	return (from == cluster.Gossip || from == cluster.Hybrid) && a.To != cluster.Gossip && a.Via != Lab
}
