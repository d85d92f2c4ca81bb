package aws_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const enlargedFromTwo = "<member><Key>muster.dev/enlarged-from</Key><Value>2 2 2 Default</Value></member>"

// launchActivity answers with one launch, which may name its instance (Auto Scaling API Reference, Activity).
func launchActivity(status, id string) answer {
	description := strings.TrimSuffix("Launching a new EC2 instance: "+id, ": ")

	return elbv2Answer("DescribeScalingActivities",
		"<Activities><member><Description>"+description+"</Description><StatusCode>"+status+"</StatusCode></member></Activities>")
}

// wantingThree gives a group from groupOf the desired size 3.
func wantingThree(group answer) answer {
	group.body = strings.NewReplacer("<DesiredCapacity>2", "<DesiredCapacity>3", "<MaxSize>2", "<MaxSize>3").Replace(group.body)
	return group
}

func TestShrinkRestoresTheTerminationPolicyOnlyAfterTheSurplusInstanceHasLeft(t *testing.T) {
	own := groupOf("", enlargedFromTwo, "i-a InService 2", "i-b InService 2")
	surplus := groupOf("", enlargedFromTwo, "i-a InService 2", "i-b InService 2", "i-new Pending 3")
	left := groupOf("", enlargedFromTwo, "i-a InService 2", "i-b InService 2", "i-new Terminating 3")
	unlisted, listed := launchActivity("WaitingForInstanceId", ""), launchActivity("PreInService", "i-new")
	warming := launchActivity("MidLifecycleAction", "i-warm")
	warming.body = strings.Replace(warming.body, "instance:", "instance into warm pool:", 1)
	denied := queryError(http.StatusForbidden, "AccessDenied", "no")

	for name, tt := range map[string]struct{ groups, activities []answer }{
		"it is a member":                {[]answer{wantingThree(surplus), surplus, surplus, left}, nil},
		"it is being launched":          {[]answer{wantingThree(own), own, own, surplus, left}, []answer{unlisted, listed}},
		"an earlier call was killed":    {[]answer{own, own, surplus, left}, []answer{unlisted, listed}},
		"its launch fails":              {[]answer{wantingThree(own), own, own}, []answer{unlisted, launchActivity("Failed", "")}},
		"the warm pool is being filled": {[]answer{own, own}, []answer{warming}},
		"the activities cannot be read": {[]answer{wantingThree(surplus), surplus, left}, []answer{denied}},
	} {
		t.Run(name, func(t *testing.T) {
			f := &fakeAWS{answers: map[string][]answer{"DescribeAutoScalingGroups": tt.groups, "DescribeScalingActivities": tt.activities}}
			if err := operatorOn(t, f).Shrink(t.Context(), asgName); err != nil {
				t.Fatal(err)
			}

			calls := f.calls(map[string][]string{
				"DescribeAutoScalingGroups": nil, "UpdateAutoScalingGroup": {"TerminationPolicies.member.1"}, "DeleteTags": nil,
			})
			if reads := f.times("DescribeAutoScalingGroups"); reads != len(tt.groups) {
				t.Errorf("the group was read %d times, want %d", reads, len(tt.groups))
			}
			if diff := cmp.Diff([]string{"UpdateAutoScalingGroup Default", "DeleteTags"}, calls[len(calls)-2:]); diff != "" {
				t.Errorf("last calls (-want +got):\n%s", diff)
			}
		})
	}
}

// A read may still show the tag that Shrink has just deleted.
func TestEnlargeAlwaysSavesTheSettingsAndHasTheNewestInstanceGoFirst(t *testing.T) {
	for name, tags := range map[string]string{"without the tag": "", "with the tag": enlargedFromTwo} {
		f := &fakeAWS{answers: map[string][]answer{"DescribeAutoScalingGroups": {groupOf("", tags, "i-a InService 2", "i-b InService 2")}}}

		err := operatorOn(t, f).Enlarge(t.Context(), asgName)

		got := f.calls(map[string][]string{
			"CreateOrUpdateTags": {"Tags.member.1.Value"}, "UpdateAutoScalingGroup": {"DesiredCapacity", "TerminationPolicies.member.1"},
		})
		if diff := cmp.Diff([]string{"CreateOrUpdateTags 2 2 2 Default", "UpdateAutoScalingGroup 3 NewestInstance"}, got); diff != "" || err != nil {
			t.Errorf("%s: %v; changes (-want +got):\n%s", name, err, diff)
		}
	}
}
