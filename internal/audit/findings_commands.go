package audit

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

// LastKopsVersion returns the version of the kOps that last updated the cluster; empty if it is unknown.
func (in Input) LastKopsVersion() string { return cmp.Or(in.templatesVersion(), in.Version) }

// Shell returns how the commands in a report reach the cluster. If the reader lacks the kOps that last updated the cluster, they
// run kops-VERSION, which fails, and not kops: a newer release would refuse the cluster, or start the migration.
func (in Input) Shell() shell.Target {
	return in.Manifest.Spec.WithOverrides(in.shellWithoutOverrides())
}

// shellWithoutOverrides lacks the lifecycle overrides that follow from the spec, which Terraform must not get.
func (in Input) shellWithoutOverrides() (t shell.Target) {
	if in.Reader != nil {
		t = *in.Reader
	}
	t.Name, t.Region = in.Spec.Name, in.Spec.AWSRegion()
	if version := in.missingKopsVersion(); version != "" {
		t.KopsBinary = shell.KopsOfVersion(version)
	}
	return t
}

// specToApply returns the spec, which knows whether Terraform applies it.
func (in Input) specToApply() kops.Spec {
	spec := in.Manifest.Spec
	spec.AppliedByTerraform = !in.ViaKops && cloud.SignOfTerraform(in.Spec, in.Cloud) != ""
	return spec
}

// editCluster returns the command that edits the cluster's spec. Without flags it opens an editor.
func (in Input) editCluster(flags ...string) shell.Line {
	return in.Shell().Kops("edit cluster").Add("%s", flags)
}

// unset returns the command that removes fields from the cluster's spec.
func (in Input) unset(fields ...string) shell.Line {
	return in.editCluster(lists.Map(fields, func(f string) string { return "--unset=" + f })...)
}

// editGroup is [Input.editCluster] for an instance group.
func (in Input) editGroup(name string, flags ...string) shell.Line {
	return in.Shell().Kops("edit instancegroup %s", name).Add("%s", flags)
}

func (in Input) deleteGroup(name string) shell.Line {
	return in.Shell().Kops("delete instancegroup %s", name).Add("--yes")
}

// update returns the commands that apply the spec with the cluster's kOps, replace no node, and do not start the migration.
func (in Input) update() shell.Line {
	commands := in.specToApply().UpdateCommandsOf(in.shellWithoutOverrides(), in.LastKopsVersion())
	if in.isNoneUnapplied() && in.Run == nil && !in.workersHaveNone() {
		commands = slices.Insert(commands, 0, in.editCluster("--set", "spec.topology.dns.type=Private"))
	}
	return shell.Chain(commands...)
}

// rollingUpdate returns the command that replaces the outdated nodes which its flags select.
func (in Input) rollingUpdate(flags ...string) shell.Line {
	return in.Shell().Kops("rolling-update cluster").Add("%s", flags).Add("--yes")
}

// missingKopsVersion returns the version of kOps that commands need, if the reader lacks it.
func (in Input) missingKopsVersion() string {
	if in.Reader == nil || in.Reader.KopsBinary != "" || !in.usesGossip() {
		return ""
	}
	return in.LastKopsVersion()
}

// MissingKopsNote says how to get the kOps that the fixes of some findings run; empty if the reader has it, or none runs it.
func (r Report) MissingKopsNote(findings []Finding) string {
	how := "muster migrate downloads it, and prints its path."
	if r.UpgradePath != nil {
		how = "Get it from https://github.com/kubernetes/kops/releases"
	}
	for _, f := range findings {
		if r.MissingKops != "" && strings.Contains(f.Next, "kops-"+r.MissingKops+" ") {
			return "kops-" + r.MissingKops + " is not installed. " + how
		}
	}
	return ""
}

// auditFlag matches advice to use a flag of muster audit cluster.
var auditFlag = regexp.MustCompile(`\b(?:pass|audit with) (--(?:context|gossip|hosts|kops-version|kubeconfig))\b`)

// withoutManifest is the advice of an audit that has not read the cloud.
const withoutManifest = "audit the cluster itself, without -f"

// ReferToAudit returns a text of a report for a command that lacks the flags of muster audit cluster.
func ReferToAudit(text string) string {
	text = strings.ReplaceAll(text, withoutManifest, "use muster audit cluster, which reads the cloud")

	return auditFlag.ReplaceAllString(text, "use muster audit cluster with $1")
}
