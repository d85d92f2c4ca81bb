package observe

import "github.com/muster-dev/muster/internal/cluster/spec"

// configServedByController reports, by group, whether kOps last rendered it to ask kops-controller for its configuration. The cluster's
// certificate authority is then in the user-data, and no longer in the node configuration
// (v1.36.2:pkg/nodemodel/nodeupconfigbuilder.go:379).
func (c *Cluster) configServedByController() map[string]bool {
	all := map[string]bool{}
	for group, data := range c.rawConfigs {
		var config struct {
			CAs map[string]string `yaml:"CAs"`
		}
		if err := spec.Decode(data, &config); err == nil && config.CAs != nil {
			all[group] = config.CAs["kubernetes-ca"] == ""
		}
	}
	return all
}
