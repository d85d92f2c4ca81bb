package drift

import (
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/migrate/change/preview"
)

// rule is a rule of a security group.
type rule struct {
	group, groupID  string
	protocol, ports string // both empty for all traffic
	// source is a CIDR or a prefix list; empty if the rule admits sourceGroup.
	source, sourceGroup string
	egress              bool
}

// ruleOf returns a rule that an update would create.
func ruleOf(r preview.Resource) rule {
	value := func(field string) string { return strings.Join(displayedItems(r.Field(field).New), "") }
	_, id, _ := strings.Cut(r.Field("SecurityGroup").New, "id:")
	ports := value("FromPort")
	if last := value("ToPort"); last != ports {
		ports += "-" + last
	}

	return rule{
		group: value("SecurityGroup"), groupID: id, protocol: value("Protocol"), ports: ports, egress: value("Egress") == "true",
		source: cmp.Or(value("CIDR"), value("IPv6CIDR"), value("PrefixList")), sourceGroup: value("SourceGroup"),
	}
}

// surplusRule is how kOps prints a rule for a CIDR that the spec lacks (v1.36.2:upup/pkg/fi/cloudup/awstasks/securitygroup.go:283).
var surplusRule = regexp.MustCompile(`^(sg-\w+): port=(\S+) protocol=(\S+) ip=(\S*) ipv6=(\S*)$`)

// surplusSources returns the CIDRs that reach the ports of a rule today, although the spec does not have them.
func (j judge) surplusSources(r rule) (sources []string) {
	for _, item := range j.preview.Prunable {
		m := surplusRule.FindStringSubmatch(item.Name)
		if m == nil {
			continue
		}

		group, ports, protocol, cidr := m[1], m[2], m[3], m[4]+m[5]
		if group == r.groupID && ports == r.ports && protocol == r.protocol && cidr != "" {
			sources = append(sources, cidr)
		}
	}

	return sources
}

func (j judge) newRule(r rule) (Effect, string) {
	traffic := "all traffic"
	if r.protocol != "" {
		traffic = strings.TrimSuffix(r.protocol+" port "+r.ports, " port ")
	}

	peer, today := cmp.Or(r.source, r.sourceGroup), j.surplusSources(r)
	text := fmt.Sprintf("open security group %s to %s from %s", r.group, traffic, peer)
	admitted := slices.Concat(today, j.sourcesOfOtherGroups(r))
	isAdmitted := slices.ContainsFunc(admitted, func(cidr string) bool { return contains(cidr, r.source) })

	switch {
	case r.egress:
		return Opens, fmt.Sprintf("let security group %s send %s to %s", r.group, traffic, peer)
	case r.protocol == "icmp" && r.ports == "3-4", r.protocol == "icmpv6": // which kOps allows for the discovery of a path's MTU
		return Harmless, fmt.Sprintf("let security group %s receive %s from %s", r.group, r.protocol, peer)
	case isAdmitted:
		return Harmless, text + ", which another rule admits already"
	case len(today) > 0:
		return Opens, text + ", where it admits " + describeItems(today) + " today"
	}

	return Opens, text
}

// contains reports whether one CIDR includes another.
func contains(outer, inner string) bool {
	wide, err := netip.ParsePrefix(outer)
	narrow, innerErr := netip.ParsePrefix(inner)
	return err == nil && innerErr == nil && wide.Bits() <= narrow.Bits() && wide.Contains(narrow.Addr())
}

// accessList is a list of the spec from which kOps makes rules. path is its name in kops edit --set, and key in a manifest.
type accessList struct{ path, key string }

// accessListOf returns the list that a rule comes from.
func accessListOf(r preview.Resource) (_ accessList, ok bool) {
	rule := ruleOf(r)
	switch {
	case r.Action != preview.Create, r.Type != ruleTask, rule.source == "", rule.egress:
	case strings.HasPrefix(r.Name, "nodeport-"):
		return accessList{"spec.nodePortAccess", "nodePortAccess"}, true
	case rule.ports == "22":
		return accessList{"spec.sshAccess", "sshAccess"}, true
	case rule.ports == "443", rule.ports == "8443":
		return accessList{"spec.api.access", "kubernetesApiAccess"}, true
	}

	return accessList{}, false
}

// todaysAccess returns the edit that makes the list of a new rule admit what its security groups admit today.
func (j judge) todaysAccess(created preview.Resource) (_ Edit, ok bool) {
	list, ok := accessListOf(created)
	if !ok {
		return Edit{}, false
	}

	var sources, closed []string
	for _, item := range j.Spec.Cluster.At(list.key).Items() {
		sources = append(sources, item.Text())
	}

	if !slices.Contains(sources, ruleOf(created).source) { // such as the rule for a bastion's subnet
		return Edit{}, false
	}

	for _, r := range j.preview.Resources {
		if from, _ := accessListOf(r); from == list {
			closed = append(closed, ruleOf(r).source)
			sources = append(sources, j.surplusSources(ruleOf(r))...)
		}
	}

	sources = slices.DeleteFunc(sources, func(source string) bool { return slices.Contains(closed, source) })
	return setList("", list.path, slices.Compact(slices.Sorted(slices.Values(sources)))), true
}
