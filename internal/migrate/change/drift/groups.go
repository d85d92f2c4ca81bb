package drift

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
)

// With an NLB, kOps gives the additional security groups of the API's load balancer to every node that has an API server, too
// (v1.35.1:pkg/model/awsmodel/autoscalinggroup.go:390). With a Classic Load Balancer it does not.

const additionalGroupsPath = "spec.api.loadBalancer.additionalSecurityGroups"

func (c Cluster) additionalGroups() (ids []string) {
	for _, item := range c.Spec.Cluster.At("api", "loadBalancer", "additionalSecurityGroups").Items() {
		ids = append(ids, item.Text())
	}
	return ids
}

// ingressOf returns the rules of a security group; false if they were not read.
func (c Cluster) ingressOf(id string) (rules []cloud.Ingress, known bool) {
	if c.Cloud != nil {
		rules, known = c.Cloud.Network.Ingress[id]
	}
	return rules, known
}

// groupsOfBalancerIn returns the additional security groups of the API's load balancer, if a change only gives them to a launch template.
func (c Cluster) groupsOfBalancerIn(change Change) []string {
	lost, gained := change.Field.Diff()
	if change.Resource.Type != templateTask || len(lost) > 0 {
		return nil
	}

	var ids []string
	for _, group := range gained {
		if !slices.Contains(c.additionalGroups(), group.Value) {
			return nil
		}
		ids = append(ids, group.Value)
	}

	return ids
}

// describeGroupsOfBalancer says what those groups would let reach the nodes. It is empty if that is only the API, as with any NLB.
func (c Cluster) describeGroupsOfBalancer(change Change) string {
	var texts []string
	for _, id := range c.groupsOfBalancerIn(change) {
		rules, known := c.ingressOf(id)
		admits := "whose rules Muster could not read"
		if known {
			admits = "which admits " + describeItems(lists.Map(rules, describeIngress))
		}

		opensOtherPort := slices.ContainsFunc(rules, func(r cloud.Ingress) bool { return r.Low != kops.APIPort || r.High != kops.APIPort })
		if !known || opensOtherPort {
			texts = append(texts, fmt.Sprintf("the load balancer's security group %s, %s", id, admits))
		}
	}

	if len(texts) == 0 {
		return ""
	}
	return "give these nodes " + strings.Join(texts, ", and ") + ", as kOps does with an NLB"
}

func describeIngress(r cloud.Ingress) string {
	switch {
	case r.Protocol == "all":
		return "all traffic from " + r.Source
	case r.Low == r.High:
		return fmt.Sprintf("%s port %d from %s", r.Protocol, r.Low, r.Source)
	}
	return fmt.Sprintf("%s ports %d-%d from %s", r.Protocol, r.Low, r.High, r.Source)
}

// withoutGroupsOfBalancer returns the edit that takes the additional groups from the API's load balancer, and admits their clients in
// spec.kubernetesApiAccess instead.
func (c Cluster) withoutGroupsOfBalancer() Edit {
	e := Edit{unset: additionalGroupsPath}
	for _, id := range c.additionalGroups() {
		rules, _ := c.ingressOf(id)
		for _, r := range rules {
			if r.Covers(kops.APIPort) && !c.apiAccessAdmits(r.Source) {
				e.set = lists.Union(e.set, []string{"spec.api.access=" + r.Source})
			}
		}
	}

	return e
}

func (c Cluster) apiAccessAdmits(source string) bool {
	return slices.ContainsFunc(c.Spec.Cluster.At("kubernetesApiAccess").Items(), func(item kops.Field) bool {
		return item.Text() == source || contains(item.Text(), source)
	})
}

// apiAccessReplaces reports whether the API's load balancer only loses security groups whose clients spec.kubernetesApiAccess admits.
func (c Cluster) apiAccessReplaces(r preview.Resource, f preview.Field) bool {
	lost, gained := f.Diff()
	if r.Type != kops.ClassicBalancerTask || f.Name != "SecurityGroups" || len(gained) > 0 || r.Field("Listeners").Name != "" {
		return false
	}

	for _, group := range lost {
		rules, known := c.ingressOf(group.Value)
		if !known {
			return false
		}

		for _, ingress := range rules {
			if ingress.Covers(kops.APIPort) && !c.apiAccessAdmits(ingress.Source) {
				return false
			}
		}
	}

	return true
}

// sourcesOfOtherGroups returns whom the other security groups of a load balancer admit to the API, if a rule is for that load balancer's API port.
func (c Cluster) sourcesOfOtherGroups(r rule) (sources []string) {
	if c.Cloud == nil || r.protocol != "tcp" || r.ports != fmt.Sprint(kops.APIPort) {
		return nil
	}

	for _, lb := range c.Cloud.LoadBalancers {
		for _, id := range lb.SecurityGroups {
			for _, ingress := range c.Cloud.Network.Ingress[id] {
				if id != r.groupID && slices.Contains(lb.SecurityGroups, r.groupID) && ingress.Covers(kops.APIPort) {
					sources = append(sources, ingress.Source)
				}
			}
		}
	}

	return sources
}
