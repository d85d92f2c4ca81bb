package kops

import (
	"fmt"
	"strings"
)

// SetFlags returns the flags of kops edit for some assignments, each of which is PATH=VALUE.
func SetFlags(assignments []string) (flags []string) {
	for _, assignment := range assignments {
		if strings.ContainsAny(assignment, ",\"\n") { // kOps reads the flag as CSV
			assignment = `"` + strings.ReplaceAll(assignment, `"`, `""`) + `"`
		}
		flags = append(flags, "--set", assignment)
	}

	return flags
}

// AppendExternalLoadBalancers returns the assignments that add to spec.externalLoadBalancers of an instance group. Each of balancers is the
// ARN of a target group, or the name of a Classic Load Balancer.
func AppendExternalLoadBalancers(groupSpec Field, balancers []string) (assignments []string) {
	known := len(groupSpec.At("externalLoadBalancers").Items())
	for i, balancer := range balancers {
		key := "loadBalancerName"
		if strings.HasPrefix(balancer, "arn:") {
			key = "targetGroupARN"
		}

		// The empty value appends an element, which kOps 1.35 does not do for an index (v1.35.1:util/pkg/reflectutils/access.go, setType).
		assignments = append(assignments, "spec.externalLoadBalancers=", fmt.Sprintf("spec.externalLoadBalancers[%d].%s=%s", known+i, key, balancer))
	}

	return assignments
}
