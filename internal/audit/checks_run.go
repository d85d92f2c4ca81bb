package audit

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/shell"
)

// RunInspection is what shows whether the rolling replacements of a migration can complete. A nil part was not read.
type RunInspection struct {
	Backups     []Backup
	Capacity    *Capacity
	Health      *Health
	Budgets     []Budget
	NodeVolumes []NodeVolume
	Webhooks    []Webhook
	Workloads   []WorkloadProblem
	Impact      *Impact
	// ControlPlaneAddons names the workloads that no worker can run, if the control plane has one node.
	ControlPlaneAddons []string
	// PodRanges has spec.podCIDR of the Nodes.
	PodRanges []netip.Prefix

	NodeSettings []NodeSetting
	ZonalVolumes []ZonalVolume
	// InstanceSettings are what instances have, and no controller would give to their replacements.
	InstanceSettings []cloud.InstanceSetting
	// Protected are the instances that have termination protection.
	Protected []Instance

	EtcdControl []EtcdControl
	// EtcdElsewhere names the etcd clusters whose backup store Muster cannot open.
	EtcdElsewhere []string
	EtcdVolumes   []cloud.EtcdVolume

	// PodRefusal is why the API server refuses the pods with which a run tests the network; usually empty.
	PodRefusal string
}

// Health is what the cluster's API shows of its nodes and critical pods.
type Health struct {
	// Failures are those that `kops validate cluster` would report, one line each.
	Failures []string
	// Cordoned are the worker groups whose Nodes are all cordoned.
	Cordoned []string
}

// checkRunPreconditions finds what would stop a migration in a later step.
func checkRunPreconditions(in Input, r *Report) {
	if !in.NeedsMigration() {
		return
	}
	for _, check := range []func(Input, *Report){
		checkEtcdControl, checkEtcdVolumes, checkEtcdBackups, checkDisruptionBudgets, checkNodeVolumes, checkFreeSubnetAddresses, checkSuspendedProcesses,
		checkGroupSettings, checkProbePods, checkClusterValidation, checkCordonedGroups, reportManuallyReplacedGroups, reportSkippedRunChecks,
		checkWebhooks, checkTerminationProtection, checkNodeSettings, checkZonalVolumes, checkApplications, checkPodRanges,
		checkInstanceSettings, checkRoutes,
	} {
		check(in, r)
	}
}

// NeedsMigration reports whether the cluster has yet to reach DNS mode None, or the kOps of an upgrade.
func (in Input) NeedsMigration() bool { return in.reachedDNSMode() != cluster.None || in.Upgrading }

// stageReplacing returns the next migration stage that replaces workers or, if false, the control plane (always None).
func (in Input) stageReplacing(workers bool) Stage {
	if workers {
		return in.nextStage(migrationStages)
	}
	return ToNone
}

// warn adds a risk that does not block the migration to the report's list of what the operator should expect. Warnings
// come before the other entries.
func (r *Report) warn(topic, text string) {
	const prefix = "warning: "
	at := slices.IndexFunc(r.Expect, func(e Expectation) bool { return !strings.HasPrefix(e.Text, prefix) })
	if at < 0 {
		at = len(r.Expect)
	}
	r.Expect = slices.Insert(r.Expect, at, Expectation{Topic: topic, Text: prefix + text})
}

// reportSkippedRunChecks lists the checks that need more than a manifest. A failed read is reported as a gap instead.
func reportSkippedRunChecks(in Input, r *Report) {
	if in.Store == nil {
		r.addNotChecked("etcd's backups and volumes, free IP addresses, PodDisruptionBudgets and cluster validation: a manifest does not show them; run %s", in.Shell().Muster("audit cluster"))
	}
}

func checkSuspendedProcesses(in Input, r *Report) {
	if in.Spec.Cloud != cluster.AWS {
		return
	}
	inSpec := map[string]bool{}
	for _, g := range in.Spec.Groups {
		suspended := cloud.NeededProcesses(g.SuspendProcesses, g.Role, g.ExternalLoadBalancers)
		if len(suspended) == 0 || g.Role == cluster.RoleBastion || g.Size() == 0 {
			continue
		}
		// Resuming them in AWS would not last: every update suspends them again
		// (v1.36.2:upup/pkg/fi/cloudup/awstasks/autoscalinggroup.go:660).
		inSpec[g.Name] = true
		f := r.addFinding("MU713", g.Name, "spec.suspendProcesses of %s has %s, so a terminated instance would get no working replacement", g.Name, strings.Join(suspended, ", "))
		f.Next = fmt.Sprintf("remove them from the spec, and apply that, with %s: %s", in.describeLastKopsVersion(), shell.Chain(in.editGroup(g.Name, resumeFlags(g, suspended)...), in.update()))
	}
	if in.Cloud == nil {
		return
	}
	for _, g := range in.Cloud.Groups {
		if isSuspended(g) && !inSpec[g.Name] {
			f := r.addFinding("MU713", g.Name, "the Auto Scaling group of %s has %s suspended, so a terminated instance would get no working replacement", g.Name, strings.Join(g.Suspended, ", "))
			f.Next = "find out why they were suspended, then run: " + g.ResumeCommand(in.Shell()).String()
		}
	}
}

// resumeFlags returns the flags of kops edit that take some processes out of spec.suspendProcesses. --unset empties a list, and
// --set, which kOps applies afterwards, appends to it.
func resumeFlags(g cluster.Group, resumed []string) []string {
	flags := []string{"--unset", "spec.suspendProcesses"}
	for _, process := range g.SuspendProcesses {
		if !slices.Contains(resumed, process) {
			flags = append(flags, "--set", "spec.suspendProcesses="+process)
		}
	}
	return flags
}

// isSuspended reports whether a group has nodes that it would not replace.
func isSuspended(g cloud.Group) bool {
	return len(g.Suspended) > 0 && g.Role != cluster.RoleBastion && g.Desired+len(g.Living()) > 0
}

// isReportedAsSuspended reports whether the failed join precondition l is covered by MU713 (suspended ASG processes).
func (in Input) isReportedAsSuspended(group string, l Link) bool {
	return l.Name == LinkScaling && in.NeedsMigration() &&
		slices.ContainsFunc(in.Cloud.Groups, func(g cloud.Group) bool { return g.Name == group && isSuspended(g) })
}

const probePodsRefused = "MU724"

func checkProbePods(in Input, r *Report) {
	if refusal := in.Inspection.Run.PodRefusal; refusal != "" {
		r.addFinding(probePodsRefused, in.Spec.Name, "the API server refuses Muster's probe pods: %s", refusal)
	}
}

// checkClusterValidation warns of validation failures. They are no blocker: they are often transient, and a run can be
// told to ignore a pod.
func checkClusterValidation(in Input, r *Report) {
	health := in.Inspection.Run.Health
	if health == nil || len(health.Failures) == 0 {
		return
	}
	failures := humanize.FirstFew(health.Failures, "; ")
	r.addFinding("MU714", in.Spec.Name, "%s", failures)
	r.warn("Validation", "the cluster does not validate, which stops a run when it replaces nodes: "+failures+" (MU714)")
}

// checkCordonedGroups reports fully cordoned groups of a gossip cluster: the step "prove" cannot run its pod there.
func checkCordonedGroups(in Input, r *Report) {
	if health := in.Inspection.Run.Health; health != nil && in.reachedDNSMode() == cluster.Gossip {
		for _, group := range health.Cordoned {
			r.addFinding("MU715", group, "every node of %s is cordoned, so Muster cannot verify that the instance group can reach the API without gossip", group)
		}
	}
}

// reportManuallyReplacedGroups notes in r the instance groups whose nodes the operator has to replace.
func reportManuallyReplacedGroups(in Input, r *Report) {
	var names []string
	for _, g := range in.Spec.Groups {
		if g.RollingUpdate.Manual && g.Size() > 0 && (g.Role == cluster.RoleNode || g.Role == cluster.RoleControlPlane) {
			names = append(names, g.Name)
		}
	}
	if len(names) > 0 {
		r.addExpectation("Manual steps", "the run waits until you have replaced the nodes of %s yourself, because rollingUpdate.drainAndTerminate is false", humanize.FirstFew(names, ", "))
	}
}

// firstFew is how many objects a command in a finding names one by one.
const firstFew = 3
