package upgrade

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/shell"
)

// Start is where an upgrade path begins.
type Start struct {
	Cluster *cluster.Cluster
	Spec    kops.Spec
	// KopsVersion is the kOps that last updated the cluster; empty if unknown.
	KopsVersion string
	// Shell is how the commands name the cluster. They name the binary themselves.
	Shell shell.Target
	// Images returns what is known about the instance groups' images. It is called only if there is a path.
	Images func() []Image
	// Terraform is why Terraform seems to manage the cluster; empty if nothing says so. TerraformUnknown is true if nothing could.
	Terraform        string
	TerraformUnknown bool
}

// MigrationMinimum returns the oldest versions from which a migration can start.
func MigrationMinimum() kops.Versions {
	return kops.Versions{Kops: kops.OldestKnownRelease, Kubernetes: kops.OldestKubernetes(kops.MigrationRelease)}
}

// Path is the sequence of upgrades that takes a cluster to newer versions.
type Path struct {
	// Assumed lists the assumptions about where the path starts.
	Assumed []string `json:"assumed,omitempty"`
	// Stages is empty if no path is known. WhyNone then says why.
	Stages  []Stage `json:"stages"`
	WhyNone string  `json:"whyNone,omitempty"`
	// Terraform is why the commands are those for Terraform; empty if they are not.
	Terraform string `json:"terraform,omitempty"`
	// Migration follows the stages of a gossip cluster. AfterMigration takes it to the first kOps without gossip, unless the migration does.
	Migration      *Migration `json:"migration,omitempty"`
	AfterMigration *Stage     `json:"afterMigration,omitempty"`
	// Alternatives are other ways to leave gossip, if the path is long or there is none.
	Alternatives []string `json:"alternatives,omitempty"`
}

// Stage is one upgrade, which replaces every node.
type Stage struct {
	KopsVersion       string `json:"kopsVersion"`
	KubernetesVersion string `json:"kubernetesVersion"`
	// First is what has to be done or known before the commands are run.
	First []Prerequisite `json:"first,omitempty"`
	// Commands are to be run in one shell, with this stage's kOps, after the commands of First.
	Commands []string `json:"commands"`
	// Notes say what to fill into them.
	Notes []string `json:"notes,omitempty"`
	// ControlPlaneFirst is true if the commands replace the control plane before they update the workers' launch templates.
	ControlPlaneFirst bool `json:"controlPlaneFirst"`
	// TestedWith is the version of kOps with which a test runs such a stage, on an emulated AWS without nodes; empty if none does.
	TestedWith string `json:"testedWith,omitempty"`

	script shell.Script // the commands, with kops named after its version
}

// String returns "kOps 1.29.2 with Kubernetes 1.29.15" and the like.
func (s Stage) String() string {
	return fmt.Sprintf("kOps %s with Kubernetes %s", s.KopsVersion, s.KubernetesVersion)
}

// Summary says in a clause how long the path is and how it begins.
func (p *Path) Summary() string {
	switch len(p.Stages) {
	case 0:
		return p.WhyNone
	case 1:
		return fmt.Sprintf("upgrade first to %s", p.Stages[0])
	}
	return fmt.Sprintf("upgrade in %d stages, first to %s", len(p.Stages), p.Stages[0])
}

// IsNeeded reports whether a cluster, which a version of kOps last updated, is known to be older than the given versions.
func IsNeeded(c *cluster.Cluster, kopsVersion string, goal kops.Versions) bool {
	minor, ok := c.KubernetesMinor()
	release, err := kops.ParseAnyRelease(kopsVersion)
	return ok && minor < goal.Kubernetes || err == nil && release < goal.Kops
}

// FindPath returns the shortest path to at least the given versions. It is nil unless the cluster is known to be older.
//
// Kubernetes goes one minor version a stage (v1.36.2:docs/operations/updates_and_upgrades.md:87), and kOps is upgraded along
// the way, so a stage for kOps alone is needed only if Kubernetes is new enough already.
func FindPath(start Start, goal kops.Versions) *Path {
	path, _ := findPath(start, goal, kops.MigrationRelease)
	return path
}

// findPath also returns the traveler at the path's end; nil if there are no stages. next is the release for which the last stage prepares.
func findPath(start Start, goal kops.Versions, next kops.Release) (_ *Path, t *traveler) {
	if !IsNeeded(start.Cluster, start.KopsVersion, goal) {
		return nil, nil
	}

	minor, ok := start.Cluster.KubernetesMinor()
	release, _ := kops.ParseAnyRelease(start.KopsVersion)
	oldest := kops.OldestKubernetes(kops.OldestReleaseWithUpgradePath)
	path := &Path{Stages: []Stage{}, WhyNone: fmt.Sprintf("an upgrade path is known only from a spec.kubernetesVersion of 1.%d or later", oldest)}
	if !ok {
		return path, nil
	}
	if minor >= oldest {
		from, assumed := startingVersions(release, minor)
		start.Spec.AppliedByTerraform = start.Terraform != ""
		t = newTraveler(start, from)
		path.Assumed, path.Terraform = assumed, start.Terraform
		path.Stages, path.WhyNone = t.stages(goal, next)
	}
	if len(path.Stages) > 0 && start.Terraform == "" && start.TerraformUnknown {
		path.Assumed = append(path.Assumed, "kOps itself applies the changes of the upgrade path. Whether Terraform manages the cluster shows only in "+
			"the Auto Scaling groups on AWS, and none was read. If it does, add target: {terraform: {}} to the spec, and audit again")
	}
	if n := len(path.Stages); start.gossips() && (n == 0 || n >= longPath) {
		path.Alternatives = start.alternatives()
	}
	return path, t
}

// longPath is the number of stages from which a path has alternatives.
const longPath = 3

func (t *traveler) stages(goal kops.Versions, next kops.Release) (all []Stage, whyNone string) {
	for {
		to := t.nextVersions(t.at, goal)
		if t.losesWorkersWith(to.Kops) {
			return []Stage{}, fmt.Sprintf("no upgrade path keeps gossip: Kubernetes 1.%d needs a kOps from %s to %s here, and with those no gossip worker joins on GCE",
				to.Kubernetes, kops.NoGossipJoinOnGCE.First(), kops.NoGossipJoinOnGCE.Last())
		}

		if to.Kubernetes >= goal.Kubernetes {
			return append(all, t.upgrade(to, max(to.Kops, next))), ""
		}
		all = append(all, t.upgrade(to, to.Kops))
	}
}

func (s Start) gossips() bool { return s.Cluster.DNSMode(kops.LastGossipOnlyRelease) == cluster.Gossip }

// losesWorkersWith reports whether a new worker would not join with a release's latest patch.
func (s Start) losesWorkersWith(r kops.Release) bool {
	return s.Cluster.Cloud == cluster.GCE && s.gossips() && r.Has(kops.NoGossipJoinOnGCE)
}

func (s Start) alternatives() []string {
	return []string{
		fmt.Sprintf("Switch to DNS mode None earlier: on %s, kOps has it from %s on. Muster cannot run that migration, and nothing checks that nodes "+
			"keep the API meanwhile, so try it on a test cluster.", s.Cluster.Cloud, kops.FirstWithNone(s.Cluster.Cloud)),
		"Create a new cluster with DNS mode None and today's kOps, and move the workloads to it.",
	}
}

// startingVersions returns the versions that a path starts from, and what that assumes. release is 0 if it is not known.
func startingVersions(release kops.Release, minor int) (_ kops.Versions, assumed []string) {
	matching := kops.Versions{Kops: max(kops.Release(minor), kops.OldestReleaseWithUpgradePath), Kubernetes: minor}
	switch {
	case release == 0:
		return matching, []string{fmt.Sprintf("kOps %s last updated the cluster. If it was a newer kOps, do not downgrade; pass --kops-version to get the upgrade path from there", matching.Kops)}
	case minor+1 < kops.OldestKubernetes(min(release, kops.NewestKnownRelease)):
		return matching, []string{fmt.Sprintf("the nodes run Kubernetes 1.%d, as in the spec. "+
			"kOps %s does not run that, so the path starts from kOps %s, and its first update has --allow-kops-downgrade", minor, release, matching.Kops)}
	case minor > int(release):
		assumed = append(assumed, fmt.Sprintf("the nodes run Kubernetes 1.%d, as in the spec, although kOps %s refuses that. "+
			"If kubectl version shows an older one, put that into the spec and audit again", minor, release))
	}
	if release < kops.OldestReleaseWithUpgradePath {
		assumed = append(assumed, fmt.Sprintf("nothing has to change between kOps %s and %s; check that in kOps's release notes", release, kops.OldestReleaseWithUpgradePath))
	}
	return kops.Versions{Kops: release, Kubernetes: minor}, assumed
}

// nextVersions returns the versions of the stage after from.
//
// Up to 1.29 a stage has the kOps that was released for its Kubernetes, so that none is skipped. From there kOps has to gain
// five releases or more in two stages, and takes them in equal steps.
func (t *traveler) nextVersions(from, goal kops.Versions) kops.Versions {
	minor := from.Kubernetes
	if minor < goal.Kubernetes {
		minor++
	}
	release := max(kops.Release(minor), kops.OldestReleaseWithUpgradePath)
	switch {
	case minor >= MigrationMinimum().Kubernetes && from.Kops.TooOld():
		release = max(release, kops.LastGossipOnlyRelease)
	case minor == 30:
		release += 2 // halfway
	case release.Has(kops.RefusesFlannel) && t.Spec.Cluster.At("networking", "flannel").IsSet():
		release = kops.RefusesFlannel.Last() + 1
	}
	if release = max(release, from.Kops); t.losesWorkersWith(release) && kops.Runs(kops.LastGossipOnlyRelease, minor) {
		release = kops.LastGossipOnlyRelease
	}
	if !t.cluster().StartsAPIServer(release) {
		release++
	}
	return kops.Versions{Kops: release, Kubernetes: minor}
}

// upgrade returns the stage to some versions, and moves the traveler past it. The stage also prepares for the release upTo.
func (t *traveler) upgrade(to kops.Versions, upTo kops.Release) Stage {
	stage := Stage{KopsVersion: t.kopsPatch(to.Kops), KubernetesVersion: t.kubernetesVersion}
	if to.Kubernetes != t.at.Kubernetes {
		stage.KubernetesVersion = fmt.Sprintf("1.%d.%d", to.Kubernetes, kops.RecommendedPatch(to.Kubernetes))
		stage.TestedWith = kops.TestedUpgrade(string(t.Cluster.Cloud), to)
	}
	t.Spec = t.Spec.With(kops.SetField("", kops.KubernetesVersionPath, fmt.Sprintf("1.%d.0", to.Kubernetes)))

	first, additions := t.prepare(to, upTo)

	// A kubelet of 1.31 crashes if its API server is older (v1.36.2:docs/tutorial/upgrading-kubernetes.md:7). For the same reason, a
	// plain update keeps the workers on the control plane's version, whichever that is, and they would have to be replaced twice.
	// A new address of the API, which comes only before 1.31, has to be in the certificate before any node is replaced.
	stage.ControlPlaneFirst = to.Kops.Has(kops.HoldsBackKubelets) && !slices.Contains(additions, kops.UpdateAgain)
	stage.First, stage.script = first, t.stageScript(t.shellOf(to.Kops), stage, to, additions)
	stage.Commands, stage.Notes = commandsOf(t.stageScript(t.Shell.WithKops(""), stage, to, additions)), stage.script.Notes

	t.at, t.kubernetesVersion, t.hasStarted, t.downgrades = to, stage.KubernetesVersion, true, false
	return stage
}

// kopsPatch returns the latest known version of a release, or the cluster's own if that is newer: kOps refuses to go back.
func (s Start) kopsPatch(r kops.Release) string {
	var own int
	_, _ = fmt.Sscanf(strings.TrimPrefix(s.KopsVersion, "v"), r.String()+".%d", &own) // stays 0 for another release
	return fmt.Sprintf("%s.%d", r, max(own, kops.LatestPatch(r)))
}
