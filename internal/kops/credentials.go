package kops

// A CredentialChange is what an update does to one of the [CredentialVariables]. Both values are secret, and empty for a variable that is not set.
type CredentialChange struct{ Variable, Old, New string }

// CredentialVariables are the environment variables with a login that each update copies into the control plane's static pods, add-ons
// and user data, whichever cloud the cluster is on (v1.36.2:util/pkg/env/standard.go, BuildSystemComponentEnvVars).
func CredentialVariables(getenv func(string) string) []string {
	names := []string{
		"DIGITALOCEAN_ACCESS_TOKEN", "HCLOUD_TOKEN", "LINODE_TOKEN",
		"OS_APPLICATION_CREDENTIAL_ID", "OS_APPLICATION_CREDENTIAL_SECRET", "OS_PASSWORD", "OS_USERNAME",
		"S3_ACCESS_KEY_ID", "S3_SECRET_ACCESS_KEY",
	}
	if getenv("SCW_PROFILE") != "" { // kOps then reads these from a file
		return names
	}
	return append(names, "SCW_ACCESS_KEY", "SCW_SECRET_KEY")
}
