package plan

import (
	"fmt"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
)

// lasting says of steps that no way back undoes what they have made. Workers use it until the last of them is replaced,
// and it is in nobody's way afterwards.
var lasting = map[string]string{
	StepMakeBalancer:  "the load balancer",
	StepExpose:        "the listener, target group and security group rules for port 3988",
	StepHoldAddresses: "the floating IPs, and the IAM policy to assign them",
	StepServe:         "the service on the control plane that answers at the floating IPs",
}

// LeftBehind returns what a way back to after a step leaves of the steps behind it, as far as they were taken.
func (pl Plan) LeftBehind(after int) (all []string) {
	for _, s := range pl.Steps {
		if what, ok := lasting[s.ID]; ok && s.Number > after && pl.Problem.Via != Lab {
			all = append(all, fmt.Sprintf("%s (step %d)", what, s.Number))
		}
	}
	return all
}

// KeepsControlPlane reports whether the plan ends with workers of kOps 1.36 under the control plane that it found.
func (pl Plan) KeepsControlPlane() bool {
	replaces := func(s Planned) bool { return s.ID == StepRollControlPlane }
	return pl.Problem.To == cluster.Hybrid && pl.Problem.Via != Lab && !slices.ContainsFunc(pl.Steps, replaces)
}
