package audit

import "github.com/muster-dev/muster/internal/cluster"

// Leftover is a Kubernetes object, or a part of one, that kOps creates for gossip and does not delete in DNS mode None.
type Leftover struct {
	// Object identifies it, such as "Service kube-system/api-internal".
	Object string `json:"object"`
	// Before is what has to be done before it is removed; usually empty.
	Before string `json:"before,omitempty"`
	// KubectlArgs are the arguments with which kubectl removes it, quoted for a shell.
	KubectlArgs string `json:"kubectlArgs"`
}

// RemovalAdvice says how to remove a leftover. kubectl is the command with the flags that select the cluster.
func (l Leftover) RemovalAdvice(kubectl string) string {
	if l.Before != "" {
		return l.Before + ", then: " + kubectl + " " + l.KubectlArgs
	}
	return kubectl + " " + l.KubectlArgs
}

func checkLeftoverGossipObjects(in Input, r *Report) {
	if in.DNSMode() != cluster.None {
		return
	}
	for _, l := range in.Workloads.Leftovers {
		r.addFinding("MU329", l.Object, "kOps created it for gossip, and no longer uses or updates it").Next = l.RemovalAdvice("kubectl")
	}
}
