package kops

import "strings"

// FeatureFlagsVariable is the environment variable that has kOps's [FeatureFlags].
const FeatureFlagsVariable = "KOPS_FEATURE_FLAGS"

// FeatureFlags is a value of [FeatureFlagsVariable]. The flags change what an update builds, as the spec does.
type FeatureFlags string

// A FeatureFlag is one of kOps's feature flags.
type FeatureFlag struct {
	Name      string
	isDefault bool
}

// The flags that Muster's decisions depend on (v1.36.3:pkg/featureflag/featureflag.go). The others build the same in every DNS mode, so
// the preview of today's spec shows a flag that differs from those of the last update.
var (
	// APIServerNodes allows the role APIServer, and gives etcd's clients names of their own. See [EtcdNamesNeedGossip].
	APIServerNodes = FeatureFlag{Name: "APIServerNodes"}
	// TerraformManagedFiles leaves the objects of the state store to Terraform.
	TerraformManagedFiles = FeatureFlag{Name: "TerraformManagedFiles", isDefault: true}
)

// APIServerLabel is a label of the control-plane nodes that were configured with [APIServerNodes] (v1.36.3:pkg/nodelabels/builder.go:75).
const APIServerLabel = "node-role.kubernetes.io/api-server"

// Enable reports whether kOps runs with a flag. A name may have a sign, its case matters, and its last mention counts.
func (flags FeatureFlags) Enable(f FeatureFlag) bool {
	isEnabled := f.isDefault
	for entry := range strings.SplitSeq(string(flags), ",") {
		switch strings.TrimSpace(entry) {
		case f.Name, "+" + f.Name:
			isEnabled = true
		case "-" + f.Name:
			isEnabled = false
		}
	}
	return isEnabled
}
