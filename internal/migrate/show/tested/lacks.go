package tested

import (
	"strconv"

	"github.com/muster-dev/muster/internal/humanize"
)

// lacks returns a phrase for each trait of a cluster that a test with the same steps does not have.
func (r Result) lacks(c Cluster) (phrases []string) {
	add := func(isLacking bool, phrase string) {
		if isLacking {
			phrases = append(phrases, phrase)
		}
	}
	test := r.Cluster

	add(c.Commands != "" && test.Commands == "", "commands that you run yourself")
	add(c.Commands == "" && test.Commands != "", "steps that Muster runs itself")
	add(c.Karpenter != "" && test.Karpenter == "", "Karpenter")
	add(r.Nodes != RealNodes, "real nodes")
	add(c.Networking != "" && c.Networking != test.Networking, describeNetworking(c.Networking))

	add(c.FirstKops == "", "an unknown kOps version")
	add(c.FirstKops != "" && c.FirstKops != test.FirstKops, "kOps "+c.FirstKops)
	add(c.LastKops != test.LastKops, "a migration to kOps "+c.LastKops)
	add(c.Kubernetes != "" && c.Kubernetes != test.Kubernetes, "Kubernetes "+c.Kubernetes)

	add(c.ControlPlane == "one" && test.ControlPlane != "one", "one control-plane node")
	add(c.ControlPlane != "one" && test.ControlPlane == "one", "several control-plane nodes")
	add(c.Balancer != "" && test.Balancer == "", "an internal load balancer")
	add(c.Boothook != "" && c.Boothook != test.Boothook, "the step "+c.Boothook)

	// Every test that migrates a cluster replaces a worker, also one whose numbers were not recorded.
	testedWorkers, testedAtOnce := max(count(test.Workers), 1), max(count(test.AtOnce), 1)
	add(count(c.Workers) > testedWorkers, "more than "+humanize.Count(testedWorkers, "worker"))
	add(count(c.AtOnce) > testedAtOnce, "replacing "+humanize.Count(count(c.AtOnce), "worker")+" at once")

	return phrases
}

// count returns the number in a column, or 0 if it is unknown.
func count(column string) int {
	n, _ := strconv.Atoi(column)
	return n
}

func describeNetworking(provider string) string {
	switch provider {
	case "calico", "canal", "cilium", "flannel":
		return humanize.Capitalize(provider)
	case "cni", "external":
		return "your own CNI"
	case "gce", "gcp":
		return "GCE's networking"
	}
	return provider
}
