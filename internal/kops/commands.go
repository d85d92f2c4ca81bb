package kops

// UpdateClusterArgs returns the arguments of kops update cluster. By default that command adds a context to the operator's
// kubeconfig and makes it the current one, in the middle of a migration that depends on it; these arguments prevent that.
func UpdateClusterArgs(cluster string, flags ...string) []string {
	return append([]string{"update", "cluster", "--name", cluster, "--create-kube-config=false"}, flags...)
}

// IAMRolePolicyTask is the type of the task that writes an IAM role's inline policy.
const IAMRolePolicyTask = "IAMRolePolicy"

// The types of the tasks that write a load balancer on AWS.
const (
	ClassicBalancerTask = "ClassicLoadBalancer"
	NetworkBalancerTask = "NetworkLoadBalancer"
)

// TasksThatNeedAllGroups returns the types of the tasks that kOps computes from the instance groups that --instance-group-roles
// leaves, and that no new node needs changed. The paths are below v1.36.2:pkg/model/awsmodel.
func TasksThatNeedAllGroups() []string {
	return []string{
		"SecurityGroupRule", // without the bastion's group, SSH is opened on all nodes (external_access.go:56)
		"SecurityGroup",     // without a role's groups, their securityGroupOverride is not seen (firewall.go:384)
		"Subnet",            // without Karpenter's groups, their tags are removed (network.go:267)
	}
}
