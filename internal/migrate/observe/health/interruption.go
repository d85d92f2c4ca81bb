package health

import (
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// terminationHandler is the value of the label with which the AWS Node Termination Handler takes a node out of load balancers, and the
// prefix of its taints (aws/aws-node-termination-handler, pkg/node/node.go). kOps turns the label on by default, and the taints off
// (v1.36.2:pkg/model/components/nodeterminationhandler.go).
const terminationHandler = "aws-node-termination-handler"

// HasInterruptionNotice reports whether the termination handler has closed a node, as it does two minutes before EC2 takes a Spot Instance
// back. After a rebalance recommendation or a scheduled event, such a node may run for much longer.
func HasInterruptionNotice(n *corev1.Node) bool {
	for _, taint := range n.Spec.Taints {
		if strings.HasPrefix(taint.Key, terminationHandler+"/") {
			return true
		}
	}

	return n.Spec.Unschedulable && n.Labels[corev1.LabelNodeExcludeBalancers] == terminationHandler
}
