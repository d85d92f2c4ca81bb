package upgrade

import (
	"fmt"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/shell"
)

// Migration is the part of a path that leaves gossip. It replaces every node.
type Migration struct {
	KopsVersion string   `json:"kopsVersion"`
	Text        string   `json:"text"`
	Commands    []string `json:"commands"`
}

// FindPathFromGossip returns the path through the migration to the first kOps without gossip, with the fewest replacements of
// nodes. It is nil unless the cluster is known to be too old for a migration.
//
// There are two endings. Either the migration is followed by an upgrade of kOps and Kubernetes together, or it runs with the last kOps,
// for which Kubernetes has to be new enough before. If both are equally long, the path has the first, which kOps documents.
func FindPathFromGossip(start Start) *Path {
	path, t := findPath(start, MigrationMinimum(), kops.MigrationRelease)
	if path == nil || len(path.Stages) == 0 {
		return path
	}

	const last = kops.FirstReleaseWithoutGossip
	goal := kops.Versions{Kops: MigrationMinimum().Kops, Kubernetes: kops.OldestKubernetes(last)}
	if start.canMigrateDirectly() {
		direct, t := findPath(start, goal, last)
		if len(direct.Stages) == len(path.Stages) {
			direct.Migration = t.migrate(last)
			return direct
		}
	}

	path.Migration = t.migrate(kops.MigrationRelease)
	path.AfterMigration = new(t.upgrade(kops.Versions{Kops: last, Kubernetes: max(t.at.Kubernetes, goal.Kubernetes)}, last))
	return path
}

// canMigrateDirectly reports whether the spec allows muster migrate --to-kops.
func (s Start) canMigrateDirectly() bool {
	for _, g := range s.Cluster.Groups {
		if g.Karpenter {
			return false
		}
	}

	return s.Cluster.Cloud == cluster.AWS && s.Cluster.Gossip == nil && s.Cluster.DNSControllerGossip == nil
}

// migrate returns the migration with a release, and moves the traveler past it.
func (t *traveler) migrate(r kops.Release) *Migration {
	command := t.Shell.Muster("migrate")
	text := fmt.Sprintf("Muster checks the cluster again, shows its plan, and asks before it changes anything. Do not update the cluster with kOps %s yourself.", r)
	if !r.Has(kops.Gossip) {
		command = command.Add("--to-kops %s", r)
		text += fmt.Sprintf(" This saves a replacement of every node, but kOps documents only the way through %s.", kops.MigrationRelease)
	}
	if t.Spec.UsesTerraform() {
		command = command.Add("--via terraform --target-dir .")
	}

	t.at.Kops, t.hasMigrated, t.keepsHealthCheck = r, true, false
	return &Migration{KopsVersion: t.kopsPatch(r), Text: text, Commands: commandsOf(shell.Script{Commands: []shell.Line{command}})}
}
