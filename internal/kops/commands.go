package kops

// UpdateClusterArgs returns the arguments of kops update cluster. By default that command adds a context to the operator's
// kubeconfig and makes it the current one, in the middle of a migration that depends on it; these arguments prevent that.
func UpdateClusterArgs(cluster string, flags ...string) []string {
	return append([]string{"update", "cluster", "--name", cluster, "--create-kube-config=false"}, flags...)
}
