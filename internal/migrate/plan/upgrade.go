package plan

import (
	"fmt"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
)

// An upgrade takes a cluster that has left gossip to the next release of kOps. Its nodes reach the API through the load balancer
// before and after, as in a migration from hybrid, and so it has that migration's model, steps and rollback. A node of the previous
// kOps takes the place of one that is not migrated: a worker has the class [Previous], and a control-plane node or its launch
// template counts as one with gossip. Only the words differ, and that no node needs dns-controller.

// Previous is, in an upgrade, the class of the workers that the previous kOps has configured.
const Previous = Hybrid

// NameOf returns the key of a class in [Group.Live].
func (p *Problem) NameOf(c Class) string {
	if p.Upgrade && c == Previous {
		return "previous"
	}
	return c.String()
}

// Noun returns what a plan for the problem is called.
func (p Problem) Noun() string {
	if p.Upgrade {
		return "upgrade"
	}
	return "migration"
}

// upgradeSteps returns the steps of an upgrade and of its rollback.
func (p *Problem) upgradeSteps() []Step {
	workers := p.updateWorkerTemplatesStep()
	workers.Why = "new workers get the configuration of kOps " + p.Release().String() + "; no node is replaced"

	controlPlane := p.updateControlPlaneTemplatesStep()
	if p.Via == Terraform {
		controlPlane.Title = "update the control plane's launch templates, the add-ons and the IAM policies"
		controlPlane.Why = "new control-plane nodes get the configuration of kOps " + p.Release().String() + "; no node is replaced"
	}

	roll := p.rollControlPlaneStep()
	roll.preconditions = []condition{controlPlaneUp}

	return []Step{
		p.verifyAPIAddressesFromWorkersStep(), workers, p.replaceCanaryWorkersStep(), p.rollWorkersStep(), controlPlane, roll,
		p.restoreWorkerTemplatesStep(), p.restoreControlPlaneTemplatesStep(), p.deleteOldLaunchTemplateVersionsStep(),
	}
}

// UpgradeMinutes estimates how long the upgrade of the cluster would take after its migration.
func (p Problem) UpgradeMinutes() (minutes int) {
	for _, t := range p.upgradeSteps() {
		isPartOfAnother := t.ID.Updates() == cluster.RoleNode && p.Via == Kops
		if t.ID.Restores() == "" && !isPartOfAnother {
			minutes += t.Cost.Minutes
		}
	}
	return minutes
}

// describeClasses returns a phrase for the configurations of workers or their launch templates.
func (p *Problem) describeClasses(s Classes) string {
	if !p.Upgrade {
		return s.Describe()
	}

	var phrases []string
	for c := range s.Each {
		phrases = append(phrases, p.describeKops(c != Previous))
	}
	return strings.Join(phrases, " or ")
}

func (p *Problem) describeKops(isUpgraded bool) string {
	if isUpgraded {
		return "kOps " + p.Release().String()
	}
	return "the previous kOps"
}

// describeState describes the cluster in one line.
func (p *Problem) describeState(s State) string {
	if !p.Upgrade {
		return s.String()
	}

	parts := []string{"workers with " + p.describeClasses(s.RunningWorkers), "worker launch templates with " + p.describeClasses(s.WorkerTemplates)}
	addControlPlane := func(nodes uint8, isUpgraded bool) {
		if nodes > 0 {
			parts = append(parts, fmt.Sprintf("%s with %s", humanize.Count(int(nodes), "control-plane node"), p.describeKops(isUpgraded)))
		}
	}
	addControlPlane(s.ControlPlane.WithGossip(), false)
	addControlPlane(s.ControlPlane.WithoutGossip(), true)

	return strings.Join(parts, "; ")
}
