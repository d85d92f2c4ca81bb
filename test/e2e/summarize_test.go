//go:build linux

package e2e

import (
	"encoding/json"
	"regexp"
	"testing"
	"time"

	kopscluster "github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

func TestSummarize(t *testing.T) {
	at := func(second int) time.Time { return time.Unix(int64(1000+second), 0) }
	ok := func(began, ended int) sample { return sample{began: at(began), ended: at(ended)} }
	failed := func(began, ended int) sample { return sample{began: at(began), ended: at(ended), failure: "refused"} }

	for _, tt := range []struct {
		name                   string
		samples                []sample // judged from second 10 to second 20
		wantFailed, wantOutage int
	}{
		{"a node that starts", []sample{failed(11, 11), ok(17, 17), failed(12, 18), ok(19, 19)}, 0, 2},
		{"slow answers", []sample{ok(10, 10), ok(11, 18), ok(19, 19)}, 0, 8},
		{"failures between successes", []sample{ok(11, 11), failed(12, 12), failed(13, 13), ok(16, 16), ok(19, 19)}, 2, 5},
		{"an outage that does not end", []sample{ok(11, 11), ok(30, 30)}, 0, 9},
		{"an outage that began earlier", []sample{ok(1, 1), failed(2, 2), ok(16, 16), ok(19, 19)}, 0, 6},
	} {
		got := summarize(tt.samples, at(10), at(20))
		if len(got.failed) != tt.wantFailed || got.longest.length != time.Duration(tt.wantOutage)*time.Second {
			t.Errorf("%s: %d failed, longest outage %v; want %d, %d s", tt.name, len(got.failed), got.longest.length, tt.wantFailed, tt.wantOutage)
		}
	}
}

func TestOnlyTheAnnouncedUnreadinessIsExcused(t *testing.T) {
	at := func(second int) time.Time { return time.Unix(int64(1000+second), 0) }
	span := func(from, to int) period { return period{at(from), at(to)} }
	down := func(from, to int) outage { return outage{began: at(from), length: at(to).Sub(at(from))} }

	// kOps deregisters the node before it terminates it, at second 100. The first and the last outage have other causes.
	outages := []outage{down(10, 20), down(62, 305), down(60, 303), down(600, 610)}

	for _, tt := range []struct {
		name     string
		outages  []outage
		notReady period
		want     period
	}{
		{"until the load balancer sends to the successor", outages, span(265, 310), span(60, 425)},
		{"for longer than announced", outages, span(265, 426), period{}},
		{"for good", outages, period{from: at(265)}, period{}},
		{"before the outage", outages, span(30, 70), period{}},
		{"after another outage", outages, span(605, 615), period{}},
		{"without an outage", nil, span(265, 310), period{}},
	} {
		if got := unreadinessAround(at(100), tt.outages, []period{tt.notReady}, 2*time.Minute); got != tt.want {
			t.Errorf("a worker is NotReady %s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestTheScenariosUnderstandThePlansAnnouncement(t *testing.T) {
	p := plan.Problem{Cloud: kopscluster.AWS, Via: plan.Terraform, Groups: []plan.Group{{Role: kopscluster.RoleControlPlane, Live: map[string]int{"gossip": 1}}}}
	text, err := json.MarshalIndent(p.Downtime(plan.StepRollControlPlane), "", "  ")
	if err != nil {
		t.Fatal(err)
	}

	for _, pattern := range []*regexp.Regexp{announcedMinutes, schedulingMinutes, minutesByHand, recoveryMinutes} {
		if findMinutes(pattern, text) == 0 {
			t.Errorf("%s does not match:\n%s", pattern, text)
		}
	}
}
