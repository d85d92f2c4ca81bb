package audit

import (
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/shell"
)

// Leftover is a Kubernetes object, or a part of one, that kOps creates for gossip and does not delete in DNS mode None.
type Leftover struct {
	// Object identifies it, such as "Service kube-system/api-internal".
	Object string `json:"object"`
	// Before is what has to be done before it is removed; usually empty.
	Before string `json:"before,omitempty"`
	// KubectlArgs are the arguments with which kubectl removes it.
	KubectlArgs shell.Line `json:"kubectlArgs"`
}

// RemovalAdvice says how to remove a leftover.
func (l Leftover) RemovalAdvice(t shell.Target) string {
	command := t.Kubectl("%s", l.KubectlArgs).String()
	if l.Before != "" {
		return l.Before + ", then: " + command
	}
	return command
}

func checkLeftoverGossipObjects(in Input, r *Report) {
	if in.DNSMode() != cluster.None {
		return
	}
	for _, l := range in.Workloads.Leftovers {
		r.addFinding("MU329", l.Object, "kOps created it for gossip, and no longer uses or updates it").Next = l.RemovalAdvice(in.Shell())
	}
}
