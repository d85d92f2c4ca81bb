package migratecmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// A stage is a part of a plan as an operator thinks of it: consecutive steps.
type stage struct {
	name  string
	steps []plan.Planned
}

// stagesOf splits a plan's steps into those before kOps first updates the cluster, those until the workers are replaced, those
// until the control plane is, and the rest.
func stagesOf(steps []plan.Planned) []stage {
	workers := slices.IndexFunc(steps, func(s plan.Planned) bool { return s.ID.Updates() != "" || s.ID.Replaces() != "" })
	if workers < 0 {
		workers = len(steps)
	}
	controlPlane := endOfReplacement(steps, workers, cluster.RoleNode)
	cleanUp := endOfReplacement(steps, controlPlane, cluster.RoleControlPlane)
	return slices.DeleteFunc([]stage{
		{"Prepare", steps[:workers]}, {"Workers", steps[workers:controlPlane]}, {"Control plane", steps[controlPlane:cleanUp]}, {"Clean up", steps[cleanUp:]},
	}, func(s stage) bool { return len(s.steps) == 0 })
}

// endOfReplacement returns the index after the first step from steps[from] on that replaces a role's nodes; from if none does.
func endOfReplacement(steps []plan.Planned, from int, role cluster.Role) int {
	return from + 1 + slices.IndexFunc(steps[from:], func(s plan.Planned) bool { return s.ID.ReplacesAll(role) })
}

// stepPhrases are what a stage's summary says of its steps. It leaves out temporary changes, and counts replacements itself.
var stepPhrases = map[plan.StepID]string{
	plan.StepMakeBalancer:        "wait for you to create a load balancer",
	plan.StepHoldAddresses:       "reserve floating IPs",
	plan.StepExpose:              "open the load balancer to workers",
	plan.StepProve:               "test that they reach the API without gossip",
	plan.StepSetNone:             "set DNS mode None",
	plan.StepPreserveHosts:       "add a boothook that keeps /etc/hosts",
	plan.StepAddAgent:            "add muster-agent",
	plan.StepUpdateWorkers:       "update to kOps " + kops.MigrationRelease.String() + ", with its add-ons and IAM policies",
	plan.StepUpdateWorkersHeld:   "update to kOps " + kops.MigrationRelease.String() + ", with its add-ons",
	plan.StepRemoveDNSController: "remove dns-controller",
	plan.StepNarrow:              "remove IAM permissions",
	plan.StepClosePorts:          "close the gossip ports",
	plan.StepDropClassic:         "delete the Classic Load Balancer",
	plan.StepScrub:               "delete old launch template versions",
}

// summary says what a stage does. noRollback is the plan's first step that cannot be rolled back.
func (s stage) summary(noRollback int) string {
	var phrases []string
	add := func(applies bool, phrase string) {
		if applies && phrase != "" {
			phrases = append(phrases, phrase)
		}
	}
	replaced := 0
	for _, step := range s.steps {
		add(step.NeedsApproval, "ask you")
		add(true, stepPhrases[step.ID])
		replaced += step.Cost.Replaced
		if step.ID.Replaces() != "" && !step.ID.IsCanary() {
			add(replaced > 0, "replace "+humanize.Count(replaced, "node"))
			replaced = 0
		}
		add(step.Number == noRollback, "no rollback afterwards")
	}
	return strings.Join(phrases, "; ")
}

func (s stage) minutes() (n int) {
	for _, step := range s.steps {
		n += step.Cost.Minutes
	}
	return max(n, 1)
}

// printPlan shows a plan as stages, on one screen.
func (m *migration) printPlan(file plan.File) {
	w, h := m.s.Out, file.Headline()
	fmt.Fprintf(w, "\nPLAN  %s, about %s, %s\n", h.DescribeModes(), humanize.Minutes(max(h.Minutes, 1)), h.DescribeDowntime())
	var rows [][]string
	for i, s := range stagesOf(file.StepsToRun()) {
		rows = append(rows, []string{fmt.Sprintf("%d. %-13s  %10s", i+1, s.name, humanize.Minutes(s.minutes())), s.summary(h.NoRollback)})
	}
	console.FoldRowsTo(w, rows, m.s.Width())
	for _, d := range h.Downtime {
		fmt.Fprintf(w, "API downtime: %s.\n", d.Description)
	}
	fmt.Fprintln(w, "Every pod restarts. Do not run kops update or your pipelines until the end.")
	if !m.verbose || !m.isDryRun() {
		fmt.Fprintf(w, "Every command and resource: %s --dry-run -v\n", m.again())
	}
	fmt.Fprintln(w)
}
