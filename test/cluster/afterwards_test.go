package cluster

import (
	"regexp"
	"strings"

	elbv2 "github.com/aws/aws-sdk-go-v2/service/elasticloadbalancingv2"
)

// standingDifference matches a resource in which a dry run finds one field to change, with or without a migration:
//
//   - WarmPool is set for Terraform, and never read from the cloud (v1.36.2, upup/pkg/fi/cloudup/awstasks/autoscalinggroup.go:122);
//   - a sample is loaded without the ResourceBasedNaming of its subnets, without the Description of its security groups, which
//     cannot be changed, and without the Tags of its rules, which no update of one role gives to those between two.
var standingDifference = regexp.MustCompile(`(?m)^  (` + strings.Join([]string{
	`AutoscalingGroup/\S+\s+WarmPool`, `Subnet/\S+\s+ResourceBasedNaming`, `SecurityGroup/\S+\s+Description`, `SecurityGroupRule/\S+\s+Tags\s+\{\} ->`,
}, "|") + `)\s.*\n$`)

// change matches a resource that a dry run would create, change or delete.
var change = regexp.MustCompile(`(?m)^  \S.*`)

// belongsToKops checks that kOps goes on as if muster had never been there: it has nothing to
// update or to replace, the cluster is ready for 1.37, and can be deleted.
func (s *setup) belongsToKops() {
	s.Helper()
	s.do(0, "audit", "cluster", "--ready-for", "1.37")
	s.wantNothingToDo(s.kops)
	s.stopNodes()
	s.kops("delete", "cluster", "--interval=1s", "--wait=2m", "--yes")
	if left, err := elbv2.NewFromConfig(s.awsConfig()).DescribeTargetGroups(s.Context(), nil); err != nil || len(left.TargetGroups) > 0 {
		s.Errorf("kops delete cluster left target groups: %+v, %v", left, err)
	}
	if left, err := s.store.List(s.Context(), s.name); err != nil || len(left) > 0 {
		s.Errorf("the state store still holds %v, %v", left, err)
	}
}

// wantNothingToDo checks that a kOps has nothing to update or to replace.
func (s *setup) wantNothingToDo(kops func(...string) string) {
	s.Helper()
	update := kops("update", "cluster")
	if more := change.FindAllString(standingDifference.ReplaceAllString(update, ""), -1); more != nil {
		s.Errorf("kops update cluster wants to change %q:\n%s", more, update)
	}
	if out := kops("rolling-update", "cluster", "--cloudonly"); !strings.Contains(out, "No rolling-update required") {
		s.Errorf("kops rolling-update cluster finds something to do:\n%s", out)
	}
}
