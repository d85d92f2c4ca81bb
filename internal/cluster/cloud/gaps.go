package cloud

// The values of [Gap.What] that providers share with those who read an observation. They appear in JSON output.
const (
	GapInstances     = "instances"
	GapGroups        = "instance groups"
	GapScalingGroups = "groups" // GapGroups on AWS
	GapWarmPool      = "warm pool"
	GapBoot          = "boot configuration"
	GapForeignBoot   = "foreign boot configuration" // a template that boots into another cluster
	GapUserData      = "user-data of an instance"
	GapLoadBalancers = "load balancers"
	GapListeners     = "listeners"
	GapHealth        = "target health"
	GapAddresses     = "addresses"
	GapNetwork       = "network rules"
	GapPermissions   = "permissions"
)

// OperatorPolicyAdvice completes the message about a read that AWS has denied.
const OperatorPolicyAdvice = "muster iam operator-policy prints the AWS permissions that Muster needs"

// Incomplete returns a failed read that leaves it unknown which instances, groups or load balancers exist; false if
// there is none. What such an observation does not list may be there all the same.
func (o *Observation) Incomplete() (Gap, bool) {
	for _, g := range o.Gaps {
		switch g.What {
		case GapInstances, GapGroups, GapScalingGroups, GapLoadBalancers, GapListeners:
			if !g.Absent {
				return g, true
			}
		}
	}
	return Gap{}, false
}
