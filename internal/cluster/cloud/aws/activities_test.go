package aws_test

import (
	"strings"
	"testing"
)

func TestLaunchFailureIsThatOfTheLatestLaunch(t *testing.T) {
	// https://github.com/cortexlabs/cortex/issues/1258
	const noCapacity = "Could not launch Spot Instances. InsufficientInstanceCapacity - There is no Spot capacity available that matches your request. " +
		"Launching EC2 instance failed."

	activity := func(description, status, message string) string {
		return "<member><Description>" + description + "</Description><StatusCode>" + status + "</StatusCode><StatusMessage>" + message +
			"</StatusMessage><StartTime>2026-08-07T01:01:51Z</StartTime></member>"
	}
	failed := activity("Launching a new EC2 instance. Status Reason: "+noCapacity, "Failed", noCapacity)
	launched := activity("Launching a new EC2 instance: i-new", "Successful", "")
	lost := activity("Terminating EC2 instance: i-old", "Successful", "")

	for name, tt := range map[string]struct {
		newestFirst []string
		want        string
	}{
		"no activity":                       {},
		"a launch has failed":               {[]string{failed, launched}, noCapacity + " (01:01:51 UTC)"},
		"an instance was interrupted since": {[]string{lost, failed}, noCapacity + " (01:01:51 UTC)"},
		"a launch has succeeded since":      {[]string{lost, launched, failed}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			page := elbv2Answer("DescribeScalingActivities", "<Activities>"+strings.Join(tt.newestFirst, "")+"</Activities>")
			f := &fakeAWS{answers: map[string][]answer{"DescribeScalingActivities": {page}}}

			got, err := operatorOn(t, f).LaunchFailure(t.Context(), asgName)
			if got != tt.want || err != nil {
				t.Errorf("got %q, %v; want %q", got, err, tt.want)
			}
		})
	}
}
