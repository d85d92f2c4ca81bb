package observe

import "go.yaml.in/yaml/v3"

// CABundle returns the certificates of the cluster's CA in PEM, from the node configurations in the state store
// (v1.36.2:pkg/apis/nodeup/config.go:58). The keyset has them too, but with the private key, which Muster does not read.
func (c *Cluster) CABundle() (bundle []byte) {
	for group := range c.Configs { // these are known to be YAML
		var config struct {
			CAs map[string]string `yaml:"CAs"`
		}
		if yaml.Unmarshal(c.rawConfigs[group], &config) == nil {
			bundle = append(bundle, config.CAs["kubernetes-ca"]+"\n"...)
		}
	}
	return bundle
}
