package audit

import "github.com/muster-dev/muster/internal/lists"

// checkLaunches finds the instance groups whose machines could be deleted, but not created again.
func checkLaunches(in Input, r *Report) {
	var unknown []string
	for _, g := range in.Spec.Groups {
		check := in.Inspection.Launches[g.Name]
		for _, problem := range check.Problems {
			r.addFinding("MU708", g.Name, "%s", problem).Next = "raise the quota, or choose another spec.machineType or spec.image: " + in.editGroup(g.Name).String()
		}
		unknown = lists.Union(unknown, check.NotChecked)
	}
	for _, what := range unknown {
		r.addNotChecked("for new machines, the %s", what)
	}
}
