package drift

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/muster-dev/muster/internal/migrate/change/preview"
)

// deletedRule is how kOps names a rule that it deletes on OpenStack. It leaves out the rule's direction and the group that it admits, and
// calls every protocol tcp (v1.35.1:upup/pkg/fi/cloudup/openstacktasks/securitygroup.go:291).
var deletedRule = regexp.MustCompile(`^(?:port=(\d+)(?:-(\d+))? )?protocol=tcp ip=(\S*) securitygroup=(\S+)$`)

// MayDelete returns the rules that a deletion on OpenStack may be about, under the names that they had when they were created. kOps lists
// such a rule a second time among all the changes of the same preview, because its field Delete becomes true.
func (c Change) MayDelete(all []Change) (rules []preview.Resource) {
	parts := deletedRule.FindStringSubmatch(c.Resource.Name)
	if c.Resource.Action != preview.Delete || c.Resource.Type != ruleTask || parts == nil {
		return nil
	}

	firstPort := cmp.Or(parts[1], "0")
	lastPort := cmp.Or(parts[2], firstPort)
	cidr, group := parts[3], parts[4]

	for _, other := range all {
		r := other.Resource
		isDeletedRule := r.Type == ruleTask && other.Field.Name == "Delete" && other.Field.New == "true"
		fitsName := strings.Contains(r.Name, "-from-"+group+"-to-") && strings.HasSuffix(r.Name, cidr+"-"+firstPort+"-"+lastPort)
		if isDeletedRule && fitsName {
			rules = append(rules, r)
		}
	}

	return rules
}

// isOnlyLeasesRule reports whether some rules are just the one that kOps 1.36 adds on OpenStack for the etcd cluster for Leases, even if
// there is none (v1.36.2:pkg/model/openstackmodel/firewall.go:225). A rollback with an earlier kOps deletes it again.
func (c Cluster) isOnlyLeasesRule(rules []preview.Resource) bool {
	return len(rules) == 1 && rules[0].Name == fmt.Sprintf("IPv4-ingress-tcp-from-masters.%[1]s-to-masters.%[1]s-4005-4006", c.Name)
}
