package audit

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/shell"
)

// The findings about what works today, and depends on something that the migration takes away.
const (
	coreDNSOnControlPlane = "MU330"
	accessLogEnds         = "MU610"
	VolumeOnNode          = "MU719"
	MirrorNeedsAssets     = "MU722"
)

// checkCoreDNSPlacement reports CoreDNS on the control plane. It answers for the cluster's names from its node's /etc/hosts, which
// without protokube has only 127.0.0.1 there (v1.36.2:nodeup/pkg/model/etc_hosts.go:38). That blocks the migration if pods have a reason to
// ask for those names.
func checkCoreDNSPlacement(in Input, r *Report) {
	field := in.Manifest.Spec.CoreDNSOnControlPlane()
	if field == "" || in.usesHostedDNS() {
		return
	}

	name := kops.APIInternalPrefix + in.Spec.Name
	users, isIssuer := in.podsThatResolveClusterNames(), in.Manifest.Spec.HasTokenIssuerAt(name)

	var usage string
	switch {
	case len(users) > 0:
		usage = "these pods use the cluster's names: " + strings.Join(users, ", ")
	case isIssuer:
		usage = "pods that verify service account tokens use that name, because it is the issuer's"
	case in.Workloads == nil || in.Workloads.lacksPods():
		usage = "it is unknown which pods use the name"
	default:
		usage = "no pod has the name in its command line or environment"
	}

	f := r.addFinding(coreDNSOnControlPlane, in.Spec.Name, "%s lets CoreDNS run on the control plane, where without gossip it answers 127.0.0.1 for %s; %s",
		field, name, usage)
	f.Next += ": " + in.editCluster().String()

	isUsed := len(users) > 0 || isIssuer
	if !isUsed || in.reachedDNSMode() == cluster.None {
		f.Blocks = Nothing
	}
}

// podsThatResolveClusterNames leaves out the pods in the host network, which find the names in their own /etc/hosts. It also leaves out
// kOps's Karpenter, whose CLUSTER_ENDPOINT is for the nodes that it launches
// (v1.36.3:upup/models/cloudup/resources/addons/karpenter.sh/k8s-1.19.yaml.template:3010).
func (in Input) podsThatResolveClusterNames() (owners []string) {
	if in.Workloads == nil {
		return nil
	}

	for _, w := range in.Workloads.Pods {
		owner := w.Namespace + "/" + w.Owner
		if !w.HostNetwork && len(w.Names) > 0 && owner != "kube-system/Deployment karpenter" {
			owners = append(owners, owner)
		}
	}

	return owners
}

// checkAccessLog reports the access log of a Classic Load Balancer. kOps would turn it on for the NLB too
// (v1.36.3:pkg/model/awsmodel/api_loadbalancer.go:298), but that would write no entry for its TCP listeners.
func checkAccessLog(in Input, r *Report) {
	if in.usesHostedDNS() || !in.Spec.HasClassicClass() {
		return
	}

	if log := in.Spec.API.LoadBalancer.AccessLog; log != nil {
		r.addFinding(accessLogEnds, in.Spec.Name, "the Classic Load Balancer writes an access log to the bucket %s, and the NLB that replaces it writes none",
			humanize.Line(log.Bucket))
	}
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
// (v1.36.2:pkg/assets/builder.go:290), so a run tests the new ones before it updates the add-ons.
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
	f := r.addFinding(MirrorNeedsAssets, in.Spec.Name, "the images and files of kOps %s have to be in %s before the first update", version, strings.Join(mirrors, " and "))
	if !in.migrationRelease().Has(kops.Gossip) {
		f.Next = "that kOps refuses a spec with gossip, so see muster explain MU722 for how to copy them"
		return
	}
	newKops := in.Shell().WithKops(cmp.Or(previews.KopsBinary, in.MigrationKopsBinary, shell.KopsOfVersion(version)))
	f.Next = fmt.Sprintf("copy them with kOps %s, unless you have done so: %s", version, CopyAssets(newKops))
}
