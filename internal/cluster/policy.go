package cluster

// TemporaryPolicyName returns the name of the inline IAM policy with which a migration keeps the old nodes of a cluster able to boot.
func TemporaryPolicyName(cluster string) string { return "muster-bridge." + cluster }
