package cluster

// TemporaryPolicyName returns the name of the inline IAM policy with which a migration keeps the old nodes of a cluster able to boot.
func TemporaryPolicyName(cluster string) string { return "muster-bridge." + cluster }

// FloatingIPPolicyName returns the name of the inline IAM policy with which control-plane nodes claim the floating IPs that Muster has reserved.
func FloatingIPPolicyName(cluster string) string { return "muster-address." + cluster }
