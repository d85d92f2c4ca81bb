package room

import "strings"

// remedies has what to do about each lack of room, by a part of the status message of Auto Scaling's failed activity. The messages are in
// https://github.com/kubernetes/kops/pull/15778 (vCPUs), https://github.com/widdix/aws-s3-virusscan/issues/55 (instances) and
// https://github.com/PrairieLearn/PrairieLearn/issues/3271 (addresses). The others are EC2's for MaxSpotInstanceCountExceeded and
// InstanceLimitExceeded.
var remedies = []struct{ message, remedy string }{
	{"than your current vCPU limit", raiseQuota},
	{"than your current instance limit", raiseQuota},
	{"Max spot instance count exceeded", raiseQuota},
	{"Your quota allows for", raiseQuota},
	{"not enough free addresses in subnet", "free up addresses in that subnet"},
}

const raiseQuota = "raise that quota in the Service Quotas console, or stop other instances that count against it"

// IsLacking reports whether a launch has failed for something that a termination frees: a quota of the account, or an address of the subnet.
func IsLacking(launchFailure string) bool { return Remedy(launchFailure) != "" }

// Remedy says how to make room after a launch has failed for the lack of it; empty after any other failure.
func Remedy(launchFailure string) string {
	for _, r := range remedies {
		if strings.Contains(launchFailure, r.message) {
			return r.remedy
		}
	}

	return ""
}
