package upgrade

import (
	"fmt"

	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
)

// newerAddons returns what to check because of the add-ons of a stage's kOps. A stage has the latest patch of its release, which can
// bring them even to a cluster that has that release already.
func (t *traveler) newerAddons(to kops.Release) (due []Prerequisite) {
	last, version := t.KopsVersion, t.kopsPatch(to)
	if t.hasStarted {
		last = t.kopsPatch(t.at.Kops)
	}

	if t.Spec.DropsAdminPolicies(last, version) {
		due = append(due, Prerequisite{
			Text: fmt.Sprintf("If the cluster has AdminNetworkPolicies or a BaselineAdminNetworkPolicy, see muster explain MU776 first: "+
				"the Calico of kOps %s no longer enforces them.", version),
			Source: "https://github.com/kubernetes/kops/pull/18969",
		})
	}

	if to != t.at.Kops {
		return due
	}
	for _, p := range kops.CheckUpdate(t.Spec, last, version) {
		if p.IsNew && p.Impact == kops.MayBreak {
			due = append(due, Prerequisite{Text: fmt.Sprintf("%s. %s.", p, humanize.Capitalize(p.Fix)), Source: p.Source})
		}
	}

	return due
}
