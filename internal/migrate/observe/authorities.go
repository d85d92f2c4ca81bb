package observe

import (
	"crypto/x509"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/kube"
)

// Authorities returns the certificates of the cluster's CA, from the node configurations in the state store
// (v1.36.2:pkg/apis/nodeup/config.go:58). The keyset has them too, but with the private key, which Muster does not read.
func (c *Cluster) Authorities() (all []*x509.Certificate) {
	for group := range c.Configs { // these are known to be YAML
		var config struct {
			CAs map[string]string `yaml:"CAs"`
		}
		if yaml.Unmarshal(c.raw[group], &config) == nil {
			all = append(all, kube.ParseCertificates([]byte(config.CAs["kubernetes-ca"]))...)
		}
	}
	return all
}
