package audit

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/cluster/cloudinit"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/shell"
)

// specReverted is the finding about a spec that has lost a change of the migration, as after `kops replace` of an old manifest.
const specReverted = "MU740"

// LastRun is what Muster's most recent run says about the spec. It is zero if there is none, or if [Input.NeedsLastRun] is false.
type LastRun struct {
	// Reverting is true while a rollback or a plan to gossip is under way. It edits the spec before it updates the cluster.
	Reverting bool
	// Reverted is true if one has ended.
	Reverted bool
	// ReachedNone is when a migration to None ended; zero if the run is not a finished one.
	ReachedNone time.Time
}

// NeedsLastRun reports whether the last migration's journal can change a finding. It is too long to read every time.
func (in Input) NeedsLastRun() bool {
	outdated := func(i cloud.Instance) bool { return i.Generation != cloud.GenerationNew }
	return len(in.findReverts()) > 0 || in.specUsesGossipDNS() && slices.ContainsFunc(in.livingControlPlaneInstances(), outdated)
}

// revert is a change of a migration that the cluster has and its spec lacks.
type revert struct {
	group          string // empty for the cluster's spec
	observed, next string
}

// checkRevertedSpec reports the changes of a migration that the next update would undo.
func checkRevertedSpec(in Input, r *Report) {
	for _, v := range in.findReverts() {
		f := r.addFinding(specReverted, cmp.Or(v.group, in.Spec.Name), "%s", v.observed)
		f.Next = "do not update the cluster. " + v.next
	}
}

// findReverts returns the migration's changes that the cluster or instance group specs have lost, outside a rollback.
func (in Input) findReverts() (all []revert) {
	if !cluster.IsGossipName(in.Spec.Name) || in.Inspection.LastRun.Reverting {
		return nil
	}
	if v, ok := in.revertOfCluster(); ok {
		all = append(all, v)
	}
	for _, g := range in.Spec.Groups {
		if v, ok := in.revertOfGroup(g); ok {
			all = append(all, v)
		}
	}
	return all
}

// isReverted reports whether an instance group's spec has lost a change of the migration.
func (in Input) isReverted(group string) bool {
	return slices.ContainsFunc(in.findReverts(), func(v revert) bool { return v.group == group })
}

func (in Input) specUsesGossipDNS() bool {
	return !in.Spec.UsesNoneDNS() && cluster.IsGossipName(in.Spec.Name)
}

// isConfiguredForNone reports whether the last update of an instance group was for None (v1.36.2:pkg/apis/nodeup/config.go:248).
func (in Input) isConfiguredForNone(g cluster.Group) bool {
	return bytes.Contains(in.Inspection.LastUpdate.NodeConfigs[g.Name], []byte("\nusesNoneDNS: true"))
}

// isNoneReverted reports whether the spec says gossip again, and the control plane is still configured for None. It is the
// opposite of [Input.isNoneUnapplied].
func (in Input) isNoneReverted() bool {
	if !in.specUsesGossipDNS() || in.Inspection.LastRun.Reverting || in.Inspection.LastUpdate.NodeConfigs == nil {
		return false
	}
	groups := in.Spec.GroupsOf(cluster.RoleControlPlane)
	return len(groups) > 0 && !slices.ContainsFunc(groups, func(g cluster.Group) bool { return !in.isConfiguredForNone(g) })
}

// evidenceOfNone describes what shows that the cluster reached DNS mode None although its spec says gossip; empty if
// nothing does. updated is true if an update has already applied the reverted spec.
func (in Input) evidenceOfNone() (evidence string, updated bool) {
	if !in.specUsesGossipDNS() {
		return "", false
	}
	completed, run := in.Inspection.LastUpdate.Completed, in.Inspection.LastRun
	configured := slices.DeleteFunc(slices.Clone(in.Spec.Groups), func(g cluster.Group) bool { return !in.isConfiguredForNone(g) })
	migrated := slices.DeleteFunc(in.livingControlPlaneInstances(), func(i cloud.Instance) bool { return i.Launched.IsZero() || !i.Launched.Before(run.ReachedNone) })
	switch {
	case len(configured) > 0:
		return "the node configuration of " + humanize.Count(len(configured), "instance group") + " has None", !run.ReachedNone.IsZero() && !in.isNoneReverted()
	case completed != nil && completed.DNSType() == cluster.DNSNone && !run.Reverted: // Terraform may not have applied it in a rollback
		return "cluster-completed.spec has None", false
	case len(migrated) > 0:
		return "control-plane instance " + migrated[0].ID + " was migrated to None on " + run.ReachedNone.UTC().Format(time.DateOnly), true
	}
	return "", false
}

// loadBalancerRestoreArgs returns the assignments that restore the load balancer with which the last update was made. kOps refuses None
// with a Classic Load Balancer, and gives workers no address without any.
func (in Input) loadBalancerRestoreArgs() (assignments []string) {
	completed, lb := in.Inspection.LastUpdate.Completed, in.Spec.API.LoadBalancer
	if completed == nil {
		return nil
	}
	kind, class := completed.LoadBalancer()
	if lb == nil && kind != "" {
		assignments = append(assignments, "spec.api.loadBalancer.type="+string(kind))
	}
	if in.Spec.Cloud == cluster.AWS && class == cluster.LoadBalancerNetwork && (lb == nil || lb.Class != class) {
		assignments = append(assignments, "spec.api.loadBalancer.class="+string(class))
	}
	return assignments
}

// workersBootByLoadBalancer reports whether a worker launch template has API addresses that kOps wrote into it.
func (in Input) workersBootByLoadBalancer() bool {
	return in.Cloud != nil && slices.ContainsFunc(in.Cloud.Groups, func(g cloud.Group) bool {
		return g.Role == cluster.RoleNode && bootconfig.Path(g.Template.Boot) == cloud.BootAddresses && !g.Template.Boot.Listed
	})
}

// revertOfCluster finds a DNS type or a load balancer that was set back. kOps 1.36 goes by the spec alone
// (v1.36.2:pkg/apis/kops/cluster.go:949), and 1.37 refuses gossip (v1.37.0:pkg/apis/kops/validation/validation.go:600).
func (in Input) revertOfCluster() (v revert, ok bool) {
	assignments := in.loadBalancerRestoreArgs()
	evidence, updated := in.evidenceOfNone()
	switch {
	case evidence != "":
		effect := "the next update with kOps 1.36 would turn gossip on again and mark every node for replacement"
		if updated {
			effect = "an update has applied that, so new control-plane nodes would gossip again"
		}
		assignments = append(assignments, "spec.topology.dns.type=None")
		v.observed = fmt.Sprintf("spec.topology.dns.type is %s, but %s: %s, and kOps 1.37 refuses the spec", cmp.Or(string(in.Spec.DNSType), "unset"), evidence, effect)
	case len(assignments) > 0 && in.specUsesGossipDNS() && in.workersBootByLoadBalancer():
		v.observed = "spec.api.loadBalancer no longer has the load balancer through which workers reach the API: " +
			"the next update with kOps 1.36 would turn gossip on again for them, and kOps 1.37 refuses the spec"
	default:
		return v, false
	}
	edit := in.editCluster()
	for _, a := range assignments {
		edit = edit.Flag("--set", a)
	}
	v.next = fmt.Sprintf("Restore the spec: %s. %s", edit, changeSourceAdvice)
	if updated {
		v.next += ". Then migrate again: " + in.Shell().Muster("migrate").String()
	}
	return v, true
}

const changeSourceAdvice = "Make the same change in git or in terraform-provider-kops, if you keep the spec there"

// revertOfGroup finds a boothook that an instance group's nodes have and need, and that its spec has lost.
func (in Input) revertOfGroup(g cluster.Group) (v revert, ok bool) {
	seen, _ := in.findCloudGroup(g.Name)
	boot := seen.Template.Boot
	switch {
	case boot == nil:
		return v, false
	case boot.Listed && !g.Listed && in.Spec.API.LoadBalancer == nil:
		v.observed = fmt.Sprintf("the launch template of %s has the boothook %s, but its spec does not: after the next update, new nodes would have no API address", g.Name, cluster.Boothook)
		v.next = "Restore the entries of muster-agent from an earlier version of the state store, or add them with " +
			shell.Command("muster install --via kops %s --instance-group %s", in.Shell().Flags(), g.Name).String()
	case boot.PreservesHosts && !g.PreservesHosts && !in.Manifest.hasAgent(g.Name) && in.DNSMode() != cluster.Gossip && in.hostsAtBoot(seen, g.Hosts).Hosts != cloudinit.Kept:
		v.observed = fmt.Sprintf("the launch template of %s has the boothook %s, but its spec does not: after the next update, new nodes could lose the API at a reboot", g.Name, cluster.HostsBoothook)
		v.next = "Add the entry that muster explain MU506 prints: " + in.editGroup(g.Name).String()
	default:
		return v, false
	}
	v.group, v.next = g.Name, v.next+". "+changeSourceAdvice
	return v, true
}

// blockIfReverted adds a blocker to out if the cluster's spec was reverted, and reports whether it was. Any further
// result would describe a spec that must not be applied.
func blockIfReverted(r Report, out *Readiness) (reverted bool) {
	for _, f := range r.Findings {
		if f.ID == specReverted {
			out.addBlocker("%s", f.Summary(r.Cluster))
			out.Becomes, reverted = "unknown until the spec is restored", true
		}
	}
	return reverted
}
