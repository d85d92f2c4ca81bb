package observe

import (
	"cmp"

	"github.com/muster-dev/muster/internal/cluster/spec"
)

// SandboxImage returns the pause image in an instance group's node configuration, with the registry mirror and digest that kOps
// has applied; empty if the configuration names none or cannot be read. Every node of the group has that image.
func (c *Cluster) SandboxImage(group string) string {
	var config struct {
		Containerd struct {
			SandboxImage string `yaml:"sandboxImage"`
		} `yaml:"containerdConfig"`
		Kubelet struct {
			PodInfraContainerImage string `yaml:"podInfraContainerImage"` // of kOps releases without sandboxImage
		} `yaml:"KubeletConfig"`
	}
	if err := spec.Decode(c.rawConfigs[group], &config); err != nil {
		return ""
	}
	return cmp.Or(config.Containerd.SandboxImage, config.Kubelet.PodInfraContainerImage)
}
