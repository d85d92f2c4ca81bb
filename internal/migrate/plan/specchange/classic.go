package specchange

import (
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
)

// The lists that keep a Classic Load Balancer in service beside the NLB.
const (
	additionalSANs        = "additionalSans"
	externalLoadBalancers = "externalLoadBalancers"
)

// replaceClassic changes the instance groups before the class, and restoreClassic after it, so that an update in between would not
// empty the Classic Load Balancer.
func (c *collector) replaceClassic() {
	classic := c.problem.Classic
	if classic == nil {
		c.recordClusterSpecFieldChange(loadBalancerClass, string(cluster.LoadBalancerNetwork))
		c.Pending = append(c.Pending, "the Classic Load Balancer in spec."+externalLoadBalancers+" of the control plane, and its DNS name in spec."+additionalSANs)
		return
	}
	for _, group := range c.groupsWithAPIServer() {
		o := c.object(group)
		o.Append = append(o.Append, attachment(classic.Name))
	}
	c.recordClusterSpecFieldChange(loadBalancerClass, string(cluster.LoadBalancerNetwork))
	if classic.AccessLog != nil {
		c.recordClusterSpecFieldChange(accessLog, nil)
	}
	o := c.object("")
	o.Append = append(o.Append, Item{additionalSANs, classic.DNSName})
}

func (c *collector) restoreClassic() {
	c.recordClusterSpecFieldChange(loadBalancerClass, string(cluster.LoadBalancerClassic))
	classic := c.problem.Classic
	if classic == nil {
		return
	}
	if classic.AccessLog != nil {
		c.recordClusterSpecFieldChange(accessLog, fieldsOf(*classic.AccessLog))
	}
	if o := c.object(""); !classic.InSANs {
		o.Delete = append(o.Delete, Item{additionalSANs, classic.DNSName})
	}
	c.detachClassic()
}

// detachClassic also takes back what an earlier step has added.
func (c *collector) detachClassic() {
	if c.problem.Classic == nil {
		return
	}
	entry := attachment(c.problem.Classic.Name)
	for _, g := range c.now.Spec.Groups {
		if hasAPIServer(g) && c.problem.ReplacesClassic() || slices.Contains(g.ClassicBalancers, c.problem.Classic.Name) {
			o := c.object(g.Name)
			o.Append, o.Delete = slices.DeleteFunc(o.Append, entry.equal), append(o.Delete, entry)
		}
	}
}

func attachment(name string) Item {
	return Item{externalLoadBalancers, map[string]any{"loadBalancerName": name}}
}

// hasAPIServer reports whether kOps puts a group behind the API's load balancer (v1.36.2:pkg/model/awsmodel/autoscalinggroup.go:493).
func hasAPIServer(g cluster.Group) bool {
	return g.Role == cluster.RoleControlPlane || g.Role == cluster.RoleAPIServer
}

func (c *collector) groupsWithAPIServer() (names []string) {
	for _, g := range c.now.Spec.Groups {
		if hasAPIServer(g) {
			names = append(names, g.Name)
		}
	}
	return names
}

// fieldsOf returns the fields of an access log that are set.
func fieldsOf(log cluster.AccessLog) map[string]any {
	fields := map[string]any{}
	for name, value := range map[string]any{"interval": log.Interval, "bucket": log.Bucket, "bucketPrefix": log.BucketPrefix} {
		if value != 0 && value != "" {
			fields[name] = value
		}
	}
	return fields
}
