package upgrade

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

const controlPlaneRoles = "--instance-group-roles control-plane,apiserver --yes"

// commandsOf returns the commands of a script, its cleanup last.
func commandsOf(script shell.Script) []string {
	commands := lists.Map(script.Commands, shell.Line.String)
	if !script.Cleanup.IsZero() {
		commands = append(commands, script.Cleanup.String())
	}

	return commands
}

// stageScript returns the commands of a stage (v1.36.2:docs/tutorial/upgrading-kubernetes.md).
func (t *traveler) stageScript(target shell.Target, stage Stage, to kops.Versions, additions []kops.AfterUpdate) (script shell.Script) {
	if to.Kubernetes != t.at.Kubernetes {
		script = t.Spec.EditScript(target, to.Kops, kops.SetField("", kops.KubernetesVersionPath, stage.KubernetesVersion))
	}
	if t.Spec.UsesTerraform() {
		return script.Then(t.terraformScript(target, to.Kops, stage.ControlPlaneFirst, additions))
	}

	target = t.withOverrides(target)
	commands := []shell.Line{target.KopsUpdate().Add("--yes"), target.Kops("rolling-update cluster").Add("--yes")}
	if stage.ControlPlaneFirst {
		commands = t.Spec.ReconcileCommands(target)
	}
	commands[0] = t.allowDowngrade(commands[0])
	if slices.Contains(additions, kops.Prune) {
		commands = append(commands, target.KopsUpdate().Add("--prune --yes"))
	}

	return script.Then(shell.Script{Commands: commands})
}

// replaceScript returns the commands with which a release applies the spec and replaces some nodes, before a stage.
func (t *traveler) replaceScript(r kops.Release, nodes kops.Nodes) shell.Script {
	if nodes == 0 || t.appliesToMachines() {
		return shell.Script{}
	}

	target := t.shellOf(r)
	script := shell.Script{Commands: []shell.Line{t.allowDowngrade(t.withOverrides(target).KopsUpdate().Add("--yes"))}}
	if t.Spec.UsesTerraform() {
		commands := t.Spec.UpdateCommands(target, r)
		commands[0] = t.allowDowngrade(commands[0])
		script = t.protectHealthCheck().Then(shell.Script{Commands: commands})
	}

	roll := target.Kops("rolling-update cluster")
	if nodes == kops.ControlPlaneNodes { // by name, since releases differ in the name of the role. A new etcd changes no launch template.
		roll = roll.Add("--instance-group %s --force", strings.Join(t.controlPlaneGroups(), ","))
	}

	return script.Then(shell.Script{Commands: []shell.Line{roll.Add("--yes")}})
}

func (t *traveler) controlPlaneGroups() (names []string) {
	for _, g := range t.Spec.Groups {
		if g.RunsAPIServer() {
			names = append(names, g.Name)
		}
	}

	return names
}

// allowDowngrade adds to an update what it needs if a newer kOps has updated the cluster.
func (t *traveler) allowDowngrade(update shell.Line) shell.Line {
	if t.downgrades {
		return update.Add("--allow-kops-downgrade")
	}

	return update
}

// generateTerraform returns the command with which a release writes the files for the whole stage. The order of the applies, and not
// kOps, keeps the workers behind the control plane.
func (t *traveler) generateTerraform(target shell.Target, r kops.Release) shell.Line {
	generate := target.KopsUpdate().Add("--target terraform --out .")
	if r.Has(kops.HoldsBackKubelets) {
		generate = generate.Add("--ignore-kubelet-version-skew")
	}

	return t.allowDowngrade(generate)
}

// withOverrides returns the target with the lifecycle overrides that an update by kOps needs.
func (t *traveler) withOverrides(target shell.Target) shell.Target {
	if t.keepsHealthCheck {
		target.LifecycleOverrides = kops.MergeOverrides(target.LifecycleOverrides, kops.LeaveAlone(kops.ClassicBalancerTask))
	}

	return t.Spec.WithOverrides(target)
}

// terraformScript returns the commands with which Terraform applies a stage. kops reconcile refuses Terraform.
func (t *traveler) terraformScript(target shell.Target, r kops.Release, controlPlaneFirst bool, additions []kops.AfterUpdate) shell.Script {
	generate, apply := t.generateTerraform(target, r), shell.Command("terraform apply")
	roll := target.Kops("rolling-update cluster")

	commands := []shell.Line{generate}
	if kops.NeedsNewerProvider(t.at.Kops, r) {
		commands = append(commands, shell.Command("terraform init -upgrade"))
	}
	if t.appliesToMachines() {
		return shell.Script{Commands: append(commands, shell.Command("terraform plan"))}
	}

	script := t.protectHealthCheck().Then(shell.Script{Commands: commands})
	if controlPlaneFirst {
		script = script.Then(t.applyControlPlane())
		script.Commands = append(script.Commands, roll.Add(controlPlaneRoles))
	}

	script.Commands = append(script.Commands, apply)
	if slices.Contains(additions, kops.ApplyAgain) {
		script.Commands = append(script.Commands, apply)
	}
	if slices.Contains(additions, kops.UpdateAgain) {
		script.Commands = append(script.Commands, generate, apply, target.ExportKubeconfig())
	}

	return script.Then(shell.Script{Commands: []shell.Line{roll.Add("--yes")}})
}

// applyControlPlane returns the commands that apply all that a new control-plane node needs, and leave the workers as they are. The
// groups alone, as in kOps's tutorial, are not enough: they do not depend on the state store's objects, and nodeup refuses a node
// configuration whose hash is not the one in its user data. The objects differ from release to release, so awk reads them from the file.
func (t *traveler) applyControlPlane() (script shell.Script) {
	scheme, _, _ := strings.Cut(t.Spec.Cluster.At("configBase").Text(), "://")
	objectType := kops.ObjectType(scheme)
	selectShared := fmt.Sprintf(`/^resource "(%s|aws_iam_role_policy)" / { if ($4 !~ /^nodeupconfig-/) print "-target=" $2 "." $4 }`, objectType)

	addresses := t.cluster().ControlPlaneAddresses()
	if len(addresses) == 0 {
		script.Notes = []string{"The manifest lacks the instance groups. Replace RESOURCE with one -target for each control-plane group and its nodeupconfig"}
		addresses = []string{"RESOURCE"}
	}
	for _, group := range t.controlPlaneGroups() {
		addresses = append(addresses, kops.TerraformAddress(objectType, "nodeupconfig-"+group))
	}

	targets := lists.Map(addresses, func(address string) string { return "-target=" + address })
	script.Commands = []shell.Line{
		shell.Capture("shared", shell.Command("awk -F %s %s kubernetes.tf", `"`, selectShared)),
		shell.Command("terraform apply %s %s", shell.Fields("shared"), targets),
	}

	return script
}

// protectHealthCheck returns the commands that keep Terraform from changing the health check of the Classic Load Balancer, if needed.
func (t *traveler) protectHealthCheck() shell.Script {
	if !t.keepsHealthCheck {
		return shell.Script{}
	}

	const file = "health_check_override.tf"
	_, name, _ := strings.Cut(kops.TerraformAddress("aws_elb", "api."+t.Cluster.Name), ".")
	lines := []string{fmt.Sprintf(`resource "aws_elb" %q {`, name), "lifecycle { ignore_changes = [health_check] }", "}"}

	return shell.Script{Commands: []shell.Line{shell.Command(`printf '%%s\n' %s >%s`, lines, file)}, Cleanup: shell.Command("rm -f %s", file)}
}

// appliesToMachines reports whether a plain terraform apply would replace or restart the running machines, all at once.
func (t *traveler) appliesToMachines() bool {
	return t.Spec.UsesTerraform() && kops.On(t.Cluster.Cloud).Applied != kops.Kept
}

// machinesOfTerraform says how to finish a stage on such a cloud.
func (t *traveler) machinesOfTerraform() []Prerequisite {
	if !t.appliesToMachines() {
		return nil
	}

	return []Prerequisite{{
		Text: "The commands end with Terraform's plan, since a plain apply would change all machines at once, without a drain. Apply all but the " +
			"machines with -target. Then drain and replace one machine at a time, the control plane first.",
		Source: "v1.36.2:docs/tutorial/upgrading-kubernetes.md",
	}}
}
