package plan

import (
	"fmt"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/plan/limit"
)

// This file says what a plan tells the operator about the new workers that run beside the old ones.

// ReplacesWorkers reports whether some steps replace the workers.
func ReplacesWorkers(steps []Planned) bool {
	return slices.ContainsFunc(steps, func(s Planned) bool { return s.ID.ReplacesAll(cluster.RoleNode) })
}

// ReplacedByMuster returns the problem as it is if Muster replaces the workers itself, as it does with --terraform.
func (p Problem) ReplacedByMuster() Problem {
	if p.Via == Terraform && p.Cloud == cluster.AWS {
		p.Via = Kops
	}
	return p
}

// WithMaxAway returns the problem with another value of --max-away. The zero value means that there is none.
func (p Problem) WithMaxAway(maxAway limit.Amount) Problem {
	p.setMaxAway(maxAway)
	return p
}

// ExtraInstances returns how many instances Muster runs at most beside those of the groups, if the groups keep their sizes.
func (p Problem) ExtraInstances() int {
	if !p.MusterReplacesWorkers() {
		return 0
	}

	limits := p.limits()
	together, limited := 0, 0
	for _, g := range p.GroupsWithRole(cluster.RoleNode) {
		budget := limits.Groups[g.Name]
		if budget.Together {
			together += min(budget.Surge, g.Size())
		} else {
			limited += min(budget.Surge, g.Size())
		}
	}

	return together + min(limited, limits.Total)
}

// DescribeExtraInstances returns a sentence that says how many extra instances run and for how long, and how long the workloads soak. It is
// empty unless Muster replaces the workers.
func (p Problem) DescribeExtraInstances() string {
	if !p.MusterReplacesWorkers() || p.workerCount() == 0 {
		return ""
	}

	extra, soak := p.ExtraInstances(), p.Soak()
	if extra == 0 && soak == 0 {
		return "No extra instance runs, and the workloads do not soak."
	}
	if extra == 0 {
		return "No extra instance runs. Each workload soaks on the new workers for " + humanize.Duration(soak) + "."
	}

	instances := "Up to " + humanize.Thousands(extra) + " extra instances run"
	if extra == 1 {
		instances = "1 extra instance runs"
	}

	withSoak := "including a soak of " + humanize.Duration(soak)
	if soak == 0 {
		withSoak = "without a soak"
	}

	minutes := p.replaceCanaryWorkersStep().Cost.Minutes + p.rollWorkersStep().Cost.Minutes
	minutes = max(minutes, int(soak/time.Minute))

	return fmt.Sprintf("%s for about %s, %s.", instances, humanize.Minutes(minutes), withSoak)
}

// OnlyLaunchesCanary reports whether the canary step launches a group's first new worker, and leaves all its old ones to the next step.
func (p Problem) OnlyLaunchesCanary(group string) bool {
	return p.MusterReplacesWorkers() && p.Limit().IsZero() && p.LaunchesTogether(group)
}

// countWorkerGroups counts the groups with workers whose successors are launched together, and those that have a limit.
func (p *Problem) countWorkerGroups() (together, limited int) {
	for _, g := range p.GroupsWithRole(cluster.RoleNode) {
		switch {
		case g.Size() == 0:
		case p.OnlyLaunchesCanary(g.Name):
			together++
		default:
			limited++
		}
	}

	return together, limited
}

// LaunchesAnyTogether reports whether Muster launches the successors of some group together.
func (p Problem) LaunchesAnyTogether() bool {
	together, _ := p.countWorkerGroups()
	return together > 0
}

// describeCanaries returns the title and the reason of the canary step.
func (p *Problem) describeCanaries() (title, why string) {
	const launch = "launch one new worker per instance group"

	switch together, limited := p.countWorkerGroups(); {
	case together == 0:
		return "replace one worker per instance group", "these canaries show whether new workers join, before the other workers are replaced"
	case limited == 0:
		return launch, "these canaries show whether new workers join, before the others are launched; no old worker is drained yet"
	}

	return launch, "these canaries show whether new workers join; only a group with a limit loses an old worker already"
}

// describeWorkerRoll returns the title and the reason of the step that replaces the workers.
func (p *Problem) describeWorkerRoll() (title, why string) {
	title, why = "replace the other workers, "+p.describePace(), "a worker keeps its old configuration until it is replaced"
	if p.LaunchesAnyTogether() {
		title, why = "replace the workers, "+p.describePace(), "the new workers start together, and then each workload moves at its own pace"
	}

	// A plan does not know whether its run gets --terraform.
	if byMuster := p.ReplacedByMuster(); p.Via == Terraform && byMuster.LaunchesAnyTogether() && byMuster.MaxWorkersAway() > p.MaxWorkersAway() {
		title += " (with --terraform, up to " + humanize.Thousands(byMuster.MaxWorkersAway()) + ")"
	}

	if p.MusterReplacesWorkers() && p.Soak() > 0 {
		why += "; half of a workload's pods stay until its first one has run on a new worker for " + humanize.Duration(p.Soak()) + " (the soak)"
	}

	return title, why
}

// describeLaunchingTogether is [Problem.DescribeLimit] for a plan in which some group has no limit.
func (p *Problem) describeLaunchingTogether() string {
	text := "Muster launches the new workers together, as far as the quota and the free addresses allow"
	if _, limited := p.countWorkerGroups(); limited > 0 {
		text += ", except in the instance groups whose spec sets a limit"
	}

	return text + ", and replaces " + p.describePace() + "; --max-away sets a limit"
}

// launchCanariesOnAWS and launchWorkersOnAWS describe the two steps where the successors are launched together.
func (p *Problem) launchCanariesOnAWS() []string {
	if !p.LaunchesAnyTogether() {
		return p.replaceWorkersOnAWS()
	}

	return []string{
		"autoscaling:DetachInstances: detaches one old worker from each Auto Scaling group, which launches a new one",
		"the step ends once each new worker is Ready, and a temporary pod on it has been reached from the control plane; the old workers keep their pods",
	}
}

func (p *Problem) launchWorkersOnAWS() []string {
	if !p.LaunchesAnyTogether() {
		return p.replaceWorkersOnAWS()
	}

	return []string{
		"autoscaling:DetachInstances: detaches the other old workers from their Auto Scaling groups, which launch the new ones together",
		"one pod of each workload moves first; once the new workers are Ready, the old nodes are drained, and each instance is terminated when no workload needs it any more",
	}
}
