package observe

import (
	"context"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
)

// inspectFeatureFlags records whether the last update had the feature flag APIServerNodes. kOps stores no flags, but with this one it
// gives the control plane a label that the spec does not ask for.
func (c *Cluster) inspectFeatureFlags(context.Context, Sources) {
	for _, g := range c.Spec.GroupsOf(cluster.RoleControlPlane) {
		var config struct {
			Kubelet struct {
				NodeLabels map[string]string `yaml:"nodeLabels"`
			} `yaml:"KubeletConfig"`
		}
		if yaml.Unmarshal(c.rawConfigs[g.Name], &config) != nil {
			continue // which the check of new nodes reports
		}

		if _, hasLabel := config.Kubelet.NodeLabels[kops.APIServerLabel]; hasLabel && !c.Features.Spec.SetsNodeLabel(g.Name, kops.APIServerLabel) {
			c.Inspection.HasAPIServerNodesFlag = true
		}
	}
}
