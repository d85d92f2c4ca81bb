package unapplied

import (
	"errors"
	"fmt"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
)

// Completed is a cluster-completed.spec: the cluster's spec as the last update applied it, with all defaults.
type Completed struct {
	// KubernetesVersion is normalised by [Version].
	KubernetesVersion string

	apiVersion string
	spec       kops.Field
}

// errNoSpec quotes nothing, since the file may hold secrets.
var errNoSpec = errors.New("it is not a cluster spec in YAML")

// ParseCompleted reads a cluster-completed.spec.
func ParseCompleted(data []byte) (*Completed, error) {
	object := parseObject(data)
	spec := object.At("spec")
	if !spec.IsSet() {
		return nil, errNoSpec
	}
	return &Completed{KubernetesVersion: Version(spec.At("kubernetesVersion").Text()), apiVersion: object.At("apiVersion").Text(), spec: spec}, nil
}

// CloudControllerImage returns the image of the cloud controller manager, which kOps fills in on AWS.
func (c *Completed) CloudControllerImage() string {
	return c.spec.At("cloudControllerManager", "image").Text()
}

// DNSType returns spec.topology.dns.type.
func (c *Completed) DNSType() cluster.DNSType {
	return cluster.DNSType(c.spec.At("topology", "dns", "type").Text())
}

// LoadBalancer returns the type and the class of spec.api.loadBalancer; empty if there is none.
func (c *Completed) LoadBalancer() (cluster.LoadBalancerType, cluster.LoadBalancerClass) {
	lb := c.spec.At("api", "loadBalancer")
	return cluster.LoadBalancerType(lb.At("type").Text()), cluster.LoadBalancerClass(lb.At("class").Text())
}

// Compare returns the unapplied edits of a cluster's spec. If the completed spec has another API version, whose fields have other
// names, it compares only the Kubernetes version, and returns an error as well.
func (c *Completed) Compare(spec kops.Field) ([]Change, error) {
	var found comparison
	if c.apiVersion != "kops.k8s.io/v1alpha2" && c.apiVersion != "kops/v1alpha2" {
		found.compare("spec.kubernetesVersion", spec.At("kubernetesVersion"), c.spec.At("kubernetesVersion"))
		return found.changes, fmt.Errorf("its apiVersion is %.40q, so only kubernetesVersion was compared", c.apiVersion)
	}
	found.compare("spec", spec, c.spec)
	return found.changes, nil
}

// parseObject returns the root of a YAML document; it is unset if the data is not YAML.
func parseObject(data []byte) kops.Field {
	var document yaml.Node
	if yaml.Unmarshal(data, &document) != nil || len(document.Content) == 0 {
		return kops.Field{}
	}
	return kops.NewField(document.Content[0])
}
