package audit

import (
	"cmp"
	"iter"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/upgrade"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/lists"
)

// Commands is what the commands in a report need in order to work in the reader's shell.
type Commands struct {
	// Kops is the path of the kOps that last updated the cluster. If it is empty, commands run kops-VERSION, which fails, and
	// not kops: a newer release would refuse the cluster, or start the migration.
	Kops string
	// State is the value of --state; empty if kOps and Muster find the state store without it.
	State string
	// Kubeconfig and Context select the cluster for kubectl; empty for its defaults.
	Kubeconfig, Context string
}

// LastKopsVersion returns the version of the kOps that last updated the cluster; empty if it is unknown.
func (in Input) LastKopsVersion() string { return cmp.Or(in.templatesVersion(), in.Version) }

var (
	// kopsCommand matches a command line of kops. A mention of a command has no --name.
	kopsCommand    = regexp.MustCompile(`(^|\s)(kops(?:-[\d.]+)?)( [a-z-]+ (?:cluster|instancegroup \S+) --name [\w.-]*\w)`)
	kopsUpdate     = regexp.MustCompile(`\bkops (?:update|reconcile) cluster --name (\S+)`)
	kubectlCommand = regexp.MustCompile(`\bkubectl (-n|annotate|delete|edit|get|label|patch|uncordon) `)
)

// CompleteCommands returns a text in which the command lines of kops, kubectl and muster are completed by in.Commands. The
// checks write the name of the cluster into them, and nothing that depends on the reader's machine.
func (in Input) CompleteCommands(text string) string {
	c := in.Commands
	if c == nil {
		return text
	}
	if in.isNoneUnapplied() && in.Run == nil && !in.workersHaveNone() { // the update would start the migration
		text = kopsUpdate.ReplaceAllString(text, "kops edit cluster --name ${1} --set spec.topology.dns.type=Private && ${0}")
	}
	text = completeKopsCommands(text, in.kopsWord(), c.State)
	text = kubectlCommand.ReplaceAllString(text, "kubectl"+literal(flag("--kubeconfig", c.Kubeconfig)+flag("--context", c.Context))+" ${1} ")
	for _, command := range []string{"muster migrate ", "muster audit cluster ", "muster status "} {
		text = strings.ReplaceAll(text, command+in.Spec.Name, command+in.Spec.Name+flag("--state", c.State))
	}
	return text
}

// completeKopsCommands gives each command line of kops in a text its state store and, unless it names a release, its binary.
func completeKopsCommands(text, binary, state string) string {
	return kopsCommand.ReplaceAllStringFunc(text, func(command string) string {
		part := kopsCommand.FindStringSubmatch(command)
		if part[2] == "kops" {
			part[2] = binary
		}
		return part[1] + part[2] + part[3] + flag("--state", state)
	})
}

// ExportCommand returns the command with which kOps writes a context of the cluster into a kubeconfig; into the default one if
// that is empty. in.Commands must be set.
func (in Input) ExportCommand(kubeconfig string) string {
	return humanize.Shell(cmp.Or(in.Commands.Kops, "kops")) + " export kubeconfig --name " + in.Spec.Name + flag("--state", in.Commands.State) + flag("--kubeconfig", kubeconfig) + " --admin"
}

// kopsWord returns the first word of a command line of kops. in.Commands must be set.
func (in Input) kopsWord() string {
	if version := in.missingKopsVersion(); version != "" {
		return humanize.Shell("kops-" + version)
	}
	return humanize.Shell(cmp.Or(in.Commands.Kops, "kops"))
}

// missingKopsVersion returns the version of kOps that commands need, if the reader lacks it.
func (in Input) missingKopsVersion() string {
	if in.Commands == nil || in.Commands.Kops != "" || !in.usesGossip() {
		return ""
	}
	return in.LastKopsVersion()
}

// completeFixes completes the commands in a report's fixes, and in what it says of unchecked parts.
func (in Input) completeFixes(r *Report) {
	for i := range r.Findings {
		r.Findings[i].Next = in.CompleteCommands(r.Findings[i].Next)
	}
	for i := range r.NotChecked {
		r.NotChecked[i] = in.CompleteCommands(r.NotChecked[i])
	}
	if r.UpgradePath != nil && in.Commands != nil {
		for _, s := range r.UpgradePath.Stages {
			for i, command := range s.Commands { // see [UpgradeCommands] for the binary
				s.Commands[i] = completeKopsCommands(command, "kops", in.Commands.State)
			}
		}
	}
	r.MissingKops = in.missingKopsVersion()
}

// UpgradeCommands yields the headings and commands of an upgrade path, in which kops is named after the stage's version.
func UpgradeCommands(path *upgrade.Path) iter.Seq2[string, []string] {
	return func(yield func(string, []string) bool) {
		named := upgrade.Path{Stages: slices.Clone(path.Stages)}
		for i, s := range named.Stages {
			named.Stages[i].Commands = lists.Map(s.Commands, func(command string) string { return completeKopsCommands(command, "kops-"+s.KopsVersion, "") })
		}
		named.CommandPatterns(yield)
	}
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

// ReferToAudit returns a text of a report for a command that lacks the flags of muster audit cluster.
func ReferToAudit(text string) string {
	return auditFlag.ReplaceAllString(text, "use muster audit cluster with $1")
}

func flag(name, value string) string {
	if value == "" {
		return ""
	}
	return " " + name + " " + humanize.Shell(value)
}

// literal escapes a text for the replacement of a regular expression.
func literal(text string) string { return strings.ReplaceAll(text, "$", "$$") }
