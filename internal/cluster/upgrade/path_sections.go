package upgrade

import (
	"fmt"
	"strconv"

	"github.com/muster-dev/muster/internal/humanize"
)

// Section is a stage or the migration, as every format prints it.
type Section struct {
	// Label, Kops, Kubernetes and Tested are its row in the overview.
	Label, Kops, Kubernetes, Tested string
	Heading                         string
	Steps                           []Step
}

// Step is a paragraph, and the lines to paste after it. Advice has no lines.
type Step struct {
	Text  string
	Lines []string
}

// Sections returns the parts of the path in order.
func (p *Path) Sections() (all []Section) {
	for i, stage := range p.Stages {
		all = append(all, stage.section(strconv.Itoa(i+1), fmt.Sprintf("Stage %d", i+1)))
	}

	if m := p.Migration; m != nil {
		all = append(all, Section{
			Label: "migration", Kops: m.KopsVersion, Kubernetes: all[len(all)-1].Kubernetes, Tested: "see muster migrate",
			Heading: "Migration: DNS mode None with kOps " + m.KopsVersion, Steps: []Step{{m.Text, m.Commands}},
		})
	}
	if p.AfterMigration != nil {
		all = append(all, p.AfterMigration.section("last", "Last upgrade"))
	}

	return all
}

func (s Stage) section(label, title string) Section {
	section := Section{Label: label, Kops: s.KopsVersion, Kubernetes: s.KubernetesVersion, Tested: "no", Heading: title + ": " + s.String()}
	if s.TestedWith != "" {
		section.Tested = "with kOps " + s.TestedWith
	}

	for _, first := range s.First {
		section.Steps = append(section.Steps, Step{first.Text, first.Lines()})
	}
	section.Steps = append(section.Steps, Step{"Upgrade the cluster.", s.script.Lines()})

	return section
}

// Length says how long the path is.
func (p *Path) Length() string {
	stages := humanize.Count(len(p.Stages), "stage")
	switch {
	case p.AfterMigration != nil:
		return stages + ", the migration, and a last upgrade"
	case p.Migration != nil:
		return stages + " and the migration"
	}

	return stages
}

// Instructions returns the paragraphs that say how to follow the path.
func (p *Path) Instructions() []string {
	all := []string{
		"Each row replaces every node once. Paste the commands in order, and finish each row before the next. If a block fails, fix the cause and " +
			"paste it again. Advice without a command is yours to check before you go on.",
		"Save each kOps that the commands name from https://github.com/kubernetes/kops/releases as kops-VERSION in your PATH. Your kubeconfig " +
			"needs credentials that outlast a stage; those of kops export kubecfg --admin last 18 hours.",
		"The path follows from kOps's source and release notes, and has not been run on a cluster with nodes. TESTED says whether a test has " +
			"pasted that stage of other clusters on an emulated AWS, and with which patch of kOps.",
	}
	if p.Terraform != "" {
		all = append(all, fmt.Sprintf("Terraform seems to manage the cluster: %s. Run the commands in the directory of kubernetes.tf, and read each plan "+
			"before you approve it. If that directory is a module, run terraform in the root module, and put the module's address before each target.", p.Terraform))
	}

	return all
}
