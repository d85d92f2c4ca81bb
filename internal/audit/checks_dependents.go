package audit

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/shell"
)

// The findings about what works today, and depends on something that the migration takes away.
const (
	coreDNSOnControlPlane = "MU330"
	VolumeOnNode          = "MU719"
	mirrorNeedsAssets     = "MU722"
)

// checkCoreDNSPlacement warns of CoreDNS on the control plane. It answers for the cluster's names from its node's /etc/hosts, which
// without protokube has only 127.0.0.1 there (v1.36.2:nodeup/pkg/model/etc_hosts.go:38).
func checkCoreDNSPlacement(in Input, r *Report) {
	field := in.Manifest.Spec.CoreDNSOnControlPlane()
	if field == "" || in.usesHostedDNS() {
		return
	}
	f := r.addFinding(coreDNSOnControlPlane, in.Spec.Name, "%s lets CoreDNS run on the control plane, where without gossip it answers 127.0.0.1 for %s; %s",
		field, kops.APIInternalPrefix+in.Spec.Name, in.describePodsThatResolveClusterNames())
	f.Next += ": " + in.editCluster().String()
}

// describePodsThatResolveClusterNames leaves out the pods in the host network, which find the names in their own /etc/hosts.
func (in Input) describePodsThatResolveClusterNames() string {
	if in.Workloads == nil || in.Workloads.lacksPods() {
		return "it is unknown which pods use the name"
	}
	var owners []string
	for _, w := range in.Workloads.Pods {
		if !w.HostNetwork && len(w.Names) > 0 {
			owners = append(owners, w.Namespace+"/"+w.Owner)
		}
	}
	if len(owners) == 0 {
		return "no pod has the name in its command line or environment, but those that verify service account tokens may use it"
	}
	return "these pods use the cluster's names: " + strings.Join(owners, ", ")
}

// NodeVolume is a PersistentVolume whose data is on the disks of nodes.
type NodeVolume struct {
	Name string
	// Claim is NAMESPACE/NAME.
	Claim string
	Nodes []string
	// OnWorkers is false if all those nodes belong to the control plane.
	OnWorkers bool
}

func checkNodeVolumes(in Input, r *Report) {
	for _, v := range in.Inspection.Run.NodeVolumes {
		f := r.addFinding(VolumeOnNode, v.Name, "PersistentVolume %s of the claim %s has its data on %s, which the migration terminates", v.Name, v.Claim, humanize.FirstFew(v.Nodes, ", "))
		f.Blocks = in.stageReplacing(v.OnWorkers)
	}
}

// Mirrors returns the fields that make nodes get their images or files from a place to which kOps has to copy them. A containerProxy
// fetches them itself.
func (m Manifest) Mirrors() (set []kops.Field) {
	for _, name := range []string{"containerRegistry", "fileRepository"} {
		if f := m.Spec.Cluster.At("assets", name); f.Text() != "" {
			set = append(set, f)
		}
	}
	return set
}

// checkMirrors warns that a mirror needs the assets of another kOps. kOps does not fail for an image that is missing
// (v1.36.2:pkg/assets/builder.go:290), and its first update points the running add-ons at the new ones.
func checkMirrors(in Input, r *Report) {
	previews := in.Inspection.Previews
	version := in.MigrationKopsVersion()
	if !in.NeedsMigration() || version == in.Version {
		return
	}
	var mirrors []string
	for _, f := range in.Manifest.Mirrors() {
		mirrors = append(mirrors, fmt.Sprintf("%s (%s)", f.Text(), f.Path))
	}
	if len(mirrors) == 0 {
		return
	}
	f := r.addFinding(mirrorNeedsAssets, in.Spec.Name, "the images and files of kOps %s have to be in %s before the first update", version, strings.Join(mirrors, " and "))
	if !in.migrationRelease().Has(kops.Gossip) {
		f.Next = "that kOps refuses a spec with gossip, so see muster explain MU722 for how to copy them"
		return
	}
	newKops := in.Shell().WithKops(cmp.Or(previews.KopsBinary, in.MigrationKopsBinary, shell.KopsOfVersion(version)))
	f.Next = fmt.Sprintf("copy them with kOps %s, unless you have done so: %s", version, CopyAssets(newKops))
}
