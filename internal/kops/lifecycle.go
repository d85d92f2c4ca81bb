package kops

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

// Lifecycle overrides are written as the value of kOps's --lifecycle-overrides: TASK=LIFECYCLE, separated by commas.

// lifecycles are those of v1.36.2:upup/pkg/fi/lifecycle.go.
var lifecycles = []string{"Sync", "Ignore", "WarnIfInsufficientAccess", "ExistsAndValidates", "ExistsAndWarnIfChanges"}

// LeaveAlone returns the overrides with which an update changes no resource of these types of task.
func LeaveAlone(tasks ...string) string {
	return strings.Join(lists.Map(tasks, func(task string) string { return task + "=ExistsAndWarnIfChanges" }), ",")
}

// Ignore returns the overrides with which an update does not even look at the resources of these types of task.
func Ignore(tasks ...string) string {
	return strings.Join(lists.Map(tasks, func(task string) string { return task + "=Ignore" }), ",")
}

// MergeOverrides returns overrides that name each task once, with the last lifecycle that is given for it.
func MergeOverrides(overrides ...string) string {
	var merged []string
	for _, item := range strings.FieldsFunc(strings.Join(overrides, ","), func(r rune) bool { return r == ',' }) {
		task, _, _ := strings.Cut(item, "=")
		merged = append(slices.DeleteFunc(merged, func(earlier string) bool { return strings.HasPrefix(earlier, task+"=") }), item)
	}
	return strings.Join(merged, ",")
}

// LeftAlone returns the types of task of which an update with some overrides changes no resource, beyond the keys and secrets.
func LeftAlone(overrides string) (tasks []string) {
	for item := range strings.SplitSeq(MergeOverrides(overrides), ",") {
		task, lifecycle, _ := strings.Cut(item, "=")
		if changesNone := lifecycle == "Ignore" || strings.HasPrefix(lifecycle, "Exists"); changesNone && !IsKeyTask(task) {
			tasks = append(tasks, task)
		}
	}
	return tasks
}

// CanLeaveAlone reports whether a migration works if its updates change no resource of a type of task. It needs those that nodes
// boot from, and their permissions.
func CanLeaveAlone(task string) bool {
	return !slices.Contains([]string{
		"ManagedFile", "AddonManifest", "BootstrapChannel", "BootstrapScript", KeypairTask, SecretTask, IAMRolePolicyTask,
		"LaunchTemplate", "InstanceTemplate", "InstanceGroupManager", "Instance", "ServerGroup", "Droplet", "VMScaleSet",
	}, task)
}

// CheckOverride returns an error unless item is TASK=LIFECYCLE, and a migration can run with it. If kOps manages no IAM role of
// an instance group, its manual has the operator override their policies, too (v1.36.2:docs/iam_roles.md:202).
func (s Spec) CheckOverride(item string) error {
	task, lifecycle, _ := strings.Cut(item, "=")
	ownRoles := !slices.ContainsFunc(s.Groups, func(g InstanceGroup) bool { return !g.Spec.At("iam", "profile").IsSet() })
	switch {
	case task == "" || !shell.IsPlain(task) || !slices.Contains(lifecycles, lifecycle):
		return fmt.Errorf("%q is not TASK=LIFECYCLE; the lifecycles are %s", humanize.Short(item), strings.Join(lifecycles, ", "))
	case lifecycle == "Sync", CanLeaveAlone(task), task == IAMRolePolicyTask && ownRoles, IsKeyTask(task) && lifecycle == mustExist:
		return nil
	case IsKeyTask(task):
		return fmt.Errorf("every update has %s=%s, so that kOps reads these objects and writes none; leave out %s", task, mustExist, item)
	}
	return fmt.Errorf("a migration has to update the resources of the type %s; leave out %s", task, item)
}

// LifecycleOverrides returns those that every update of the cluster needs. Without them, kOps adds its rules to security groups
// that it does not own, including those for 0.0.0.0/0 (v1.36.2:docs/security_groups.md:50).
func (s Spec) LifecycleOverrides() string {
	const field = "securityGroupOverride"
	if s.Cluster.At("api", "loadBalancer", field).Text() != "" || slices.ContainsFunc(s.Groups, func(g InstanceGroup) bool { return g.Spec.At(field).Text() != "" }) {
		return LeaveAlone("SecurityGroup", "SecurityGroupRule")
	}
	return ""
}

// WithOverrides returns the target with the cluster's lifecycle overrides, unless it has others for the same tasks. Terraform would
// destroy what an override takes out of its files, so only the operator can pass one there.
func (s Spec) WithOverrides(t shell.Target) shell.Target {
	if !s.UsesTerraform() {
		t.LifecycleOverrides = MergeOverrides(s.LifecycleOverrides(), t.LifecycleOverrides)
	}
	return t
}

// ReconcileCommands returns the commands that apply the spec and replace the nodes, the control plane first. kops reconcile does that,
// but takes no lifecycle overrides (v1.36.2:cmd/kops/reconcile_cluster.go:107).
func (s Spec) ReconcileCommands(t shell.Target) []shell.Line {
	if t = s.WithOverrides(t); t.LifecycleOverrides == "" {
		return []shell.Line{t.Kops("reconcile cluster").Add("--yes")}
	}
	const first = "--instance-group-roles control-plane,apiserver --yes"
	roll := t.Kops("rolling-update cluster")
	return []shell.Line{t.KopsUpdate().Add(first), roll.Add(first), t.KopsUpdate().Add("--yes"), roll.Add("--yes")}
}
