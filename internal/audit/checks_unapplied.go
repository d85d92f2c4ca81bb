package audit

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/unapplied"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

// LastUpdate is what the last `kops update cluster` wrote to the state store, and how much of it the control plane runs.
type LastUpdate struct {
	// Completed is nil if cluster-completed.spec does not exist or could not be read.
	Completed *unapplied.Completed
	// NodeConfigs are the readable nodeupconfig.yaml, by instance group.
	NodeConfigs map[string][]byte
	// Kubelets are the kubelet versions of the control-plane nodes, by instance ID; nil if the API was not read.
	Kubelets map[string]string
}

// maxListedChanges bounds the changes in one line of text.
const maxListedChanges = 8

// UnappliedChanges returns the edits of the spec and of instance groups that no update has applied. The error says why the
// list is incomplete.
func (in Input) UnappliedChanges() (changes []unapplied.Change, err error) {
	last := in.Inspection.LastUpdate
	if last.Completed != nil {
		changes, err = last.Completed.Compare(in.Manifest.Spec.Cluster)
	}
	changes = in.withoutExistingBalancer(changes)
	groups := unapplied.CompareGroups(in.Manifest.Spec.Groups, last.NodeConfigs, in.Cloud)
	// A group whose node configuration could not be read is not new.
	groups = slices.DeleteFunc(groups, func(c unapplied.Change) bool {
		return c.Field == "" && in.Store != nil && slices.ContainsFunc(in.Store.Gaps, func(g cloud.Gap) bool { return g.Subject == c.Group })
	})
	return append(changes, groups...), err
}

// withoutExistingBalancer drops the addition of an API load balancer that exists: terraform apply -target creates it, and leaves
// cluster-completed.spec for a later step.
func (in Input) withoutExistingBalancer(changes []unapplied.Change) []unapplied.Change {
	const balancer = "spec.api.loadBalancer."
	added := slices.ContainsFunc(changes, func(c unapplied.Change) bool { return c.Field == balancer+"type" && c.Kind == unapplied.Added })
	if !added || in.Cloud == nil {
		return changes
	}
	if _, built := in.Cloud.APIBalancer(); !built {
		return changes
	}
	return slices.DeleteFunc(changes, func(c unapplied.Change) bool { return strings.HasPrefix(c.Field, balancer) })
}

// checkUnappliedChanges lists the edits that the next update will apply along with whatever it is run for.
func checkUnappliedChanges(in Input, r *Report) {
	changes, err := in.UnappliedChanges()
	if err != nil {
		r.addNotChecked("unapplied changes: cluster-completed.spec: %v", err)
	}
	changes = slices.DeleteFunc(changes, func(c unapplied.Change) bool { return slices.Contains(in.Inspection.Previews.ChosenEdits, c) })
	if len(changes) == 0 {
		return
	}
	all := lists.Map(changes, unapplied.Change.String)
	r.addFinding("MU705", in.Spec.Name, "%s", strings.Join(all, "; "))
	if more := len(all) - maxListedChanges; more > 0 {
		all = append(all[:maxListedChanges], fmt.Sprintf("and %d more (MU705)", more))
	}
	r.addExpectation("Unapplied changes", "the next update also applies: %s", strings.Join(all, "; "))
}

// checkPendingKubernetesVersion blocks a migration unless the control plane runs the spec's Kubernetes version. A migration replaces
// workers first, and a kubelet must not be newer than the API server.
func checkPendingKubernetesVersion(in Input, r *Report) {
	want := unapplied.Version(in.Spec.KubernetesVersion)
	applied := in.appliedKubernetesVersion(want)
	if want == "" || applied == "" || !cluster.IsGossipName(in.Spec.Name) && !in.Upgrading {
		return
	}
	migrated := !in.NeedsMigration()
	add := func(next, format string, args ...any) {
		f := r.addFinding("MU704", in.Spec.Name, format, args...)
		if f.Next = next; migrated {
			f.Severity = Info // kOps's own upgrade starts with the control plane
		}
	}
	if applied != want {
		add(in.applyOrRevertAdvice(want, applied), "spec.kubernetesVersion is %s, but the control plane is configured for %s", want, applied)
		return
	}
	kubelets := in.Inspection.LastUpdate.Kubelets
	for _, id := range slices.Sorted(maps.Keys(kubelets)) {
		if runs := unapplied.Version(kubelets[id]); isOlderVersion(runs, want) {
			next := fmt.Sprintf("roll the control plane first, with %s: %s", in.describeLastKopsVersion(), in.rollingUpdate("--instance-group-roles=control-plane,apiserver"))
			add(next, "Kubernetes %s is in the launch templates, but control-plane node %s still runs %s", want, id, runs)
			return
		}
	}
	for _, i := range in.livingControlPlaneInstances() {
		if !migrated && kubelets[i.ID] == "" && i.Generation != cloud.GenerationNew {
			r.addNotChecked("Kubernetes version of control-plane instance %s, which may have been launched before the last update: %s",
				i.ID, in.howToReadAPI())
			return
		}
	}
}

// appliedKubernetesVersion returns the version that the control plane is configured for, preferring one that differs from want;
// empty if unknown. An update that is limited to workers writes the completed spec, too, so node configurations come first.
func (in Input) appliedKubernetesVersion(want string) (applied string) {
	last := in.Inspection.LastUpdate
	for _, g := range in.Spec.Groups {
		if g.Role != cluster.RoleControlPlane && g.Role != cluster.RoleAPIServer {
			continue
		}
		if applied = cmp.Or(unapplied.NodeVersion(last.NodeConfigs[g.Name]), applied); applied != "" && applied != want {
			return applied
		}
	}
	if applied == "" && last.Completed != nil {
		return last.Completed.KubernetesVersion
	}
	return applied
}

// applyOrRevertAdvice returns the commands that resolve a pending Kubernetes version. Applying it is offered only for an upgrade that the
// cluster's kOps supports, and only if that update does not start the migration.
func (in Input) applyOrRevertAdvice(want, applied string) string {
	revert := "revert it: " + in.editCluster("--set", "spec.kubernetesVersion="+applied).String()
	last := versionNumbers(in.LastKopsVersion())
	to, from := versionNumbers(want), versionNumbers(applied)
	if !isOlderVersion(applied, want) || to[1] > last[1] || to[1] > from[1]+1 || in.isNoneUnapplied() {
		return revert
	}
	apply := shell.Chain(in.Manifest.Spec.ReconcileCommands(in.Shell())...)
	switch {
	case in.specToApply().UsesTerraform(): // which kops reconcile refuses
		return fmt.Sprintf("apply it first, with %s and Terraform, the control plane before the workers; or %s", in.describeLastKopsVersion(), revert)
	case !kops.Release(last[1]).Has(kops.ReconcileCommand):
		apply = shell.Chain(in.update(), in.rollingUpdate())
	case in.reconcilePrunesNodePools():
		fixed := kops.Release(last[1]).LatestVersion()
		apply = shell.Chain(in.Manifest.Spec.ReconcileCommands(in.Shell().WithKops(shell.KopsOfVersion(fixed)))...)
		return fmt.Sprintf("apply it first, with kOps %s, since %s would delete Karpenter's NodePools: %s; or %s", fixed, in.LastKopsVersion(), apply, revert)
	}
	return fmt.Sprintf("apply it first, with %s: %s; or %s", in.describeLastKopsVersion(), apply, revert)
}

// reconcilePrunesNodePools reports whether the cluster's kOps would delete Karpenter's objects when it updates only the control plane, as
// kops reconcile does first. Karpenter then terminates all their nodes.
func (in Input) reconcilePrunesNodePools() bool {
	usesKarpenter := slices.ContainsFunc(in.Spec.Groups, func(g cluster.Group) bool { return g.Karpenter })
	return usesKarpenter && kops.PatchOf(in.LastKopsVersion()).Has(kops.PrunesKarpenterObjects)
}

func (in Input) describeLastKopsVersion() string {
	if version := in.LastKopsVersion(); version != "" {
		return "kOps " + version
	}
	return "the kOps that last updated the cluster"
}

// versionNumbers returns major, minor and patch; what cannot be read is 0.
func versionNumbers(version string) []int {
	n := make([]int, 3)
	_, _ = fmt.Sscanf(strings.TrimPrefix(version, "v"), "%d.%d.%d", &n[0], &n[1], &n[2])
	return n
}

func isOlderVersion(version, than string) bool {
	x := versionNumbers(version)
	return x[0] > 0 && slices.Compare(x, versionNumbers(than)) < 0
}
