package audit

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/muster-dev/muster/internal/humanize"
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
	kopsCommand    = regexp.MustCompile(`(^|\s|\()kops( [a-z-]+ (?:cluster|instancegroup \S+) --name [\w.-]*\w)`)
	kubectlCommand = regexp.MustCompile(`\bkubectl (-n|annotate|delete|edit|get|label|patch|uncordon) `)
)

// completeCommands returns a text in which the command lines of kops, kubectl and muster are completed by in.Commands. The
// checks write the name of the cluster into them, and nothing that depends on the reader's machine.
func (in Input) completeCommands(text string) string {
	c := in.Commands
	if c == nil {
		return text
	}
	text = kopsCommand.ReplaceAllString(text, "${1}"+literal(in.kopsWord())+"${2}"+literal(flag("--state", c.State)))
	text = kubectlCommand.ReplaceAllString(text, "kubectl"+literal(flag("--kubeconfig", c.Kubeconfig)+flag("--context", c.Context))+" ${1} ")
	for _, command := range []string{"muster migrate ", "muster audit cluster ", "muster status "} {
		text = strings.ReplaceAll(text, command+in.Spec.Name, command+in.Spec.Name+flag("--state", c.State))
	}
	return text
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
		r.Findings[i].Next = in.completeCommands(r.Findings[i].Next)
	}
	for i := range r.NotChecked {
		r.NotChecked[i] = in.completeCommands(r.NotChecked[i])
	}
	r.MissingKops = in.missingKopsVersion()
}

// MissingKopsNote says how to get the kOps that the fixes of some findings run; empty if the reader has it, or none runs it.
func (r Report) MissingKopsNote(findings []Finding) string {
	for _, f := range findings {
		if r.MissingKops != "" && strings.Contains(f.Next, "kops-"+r.MissingKops+" ") {
			return "kops-" + r.MissingKops + " is not installed. muster migrate downloads it, and prints its path."
		}
	}
	return ""
}

func flag(name, value string) string {
	if value == "" {
		return ""
	}
	return " " + name + " " + humanize.Shell(value)
}

// literal escapes a text for the replacement of a regular expression.
func literal(text string) string { return strings.ReplaceAll(text, "$", "$$") }
