package runner

import (
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	"github.com/muster-dev/muster/internal/migrate/observe/preflight"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
)

func TestOnlyAnnouncedDowntimeARollbackAndAnAbortBeginWithoutTheAPI(t *testing.T) {
	single := plan.Problem{Via: plan.Kops, Cloud: cluster.AWS, Groups: []plan.Group{{Role: cluster.RoleControlPlane, Live: map[string]int{"gossip": 1}}}}
	within := func(step plan.StepID) History {
		return History{Status: runstate.Status{Begun: true, Pass: runstate.Pass{Direction: journal.Forward, Steps: []plan.Planned{{ID: step}}}}}
	}
	down := preflight.API{Verified: true, Down: true}
	for _, tt := range []struct {
		name string
		past History
		to   journal.Direction
		api  preflight.API
		want bool
	}{
		{"a start", History{}, journal.Forward, down, false},
		{"a resume among the workers", within(plan.StepRollWorkers), journal.Forward, down, false},
		{"a resume while the only control-plane node is replaced", within(plan.StepRollControlPlane), journal.Forward, down, true},
		{"a rollback", within(plan.StepRollWorkers), journal.Back, down, true},
		{"an abort", within(plan.StepRollWorkers), journal.Abort, down, true},
		{"a rollback with rejected credentials", within(plan.StepRollWorkers), journal.Back, preflight.API{Verified: true}, false},
		{"a rollback through an unverified context", within(plan.StepRollWorkers), journal.Back, preflight.API{Down: true}, false},
	} {
		tt.past.Plan.Problem = single
		if got := (Request{History: tt.past, Direction: tt.to}).canStartWithoutAPI(tt.api); got != tt.want {
			t.Errorf("%s: %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestAWSCredentialsThatMayExpireDuringTheRunAreWarnedOf(t *testing.T) {
	in := func(d time.Duration) string { return time.Now().Add(d).Format(time.RFC3339) }
	for _, tt := range []struct{ token, expires, want string }{
		{"", "", ""},
		{"session", in(5 * time.Hour), ""},
		{"session", in(40*time.Minute + 50*time.Second), "expire in 40 min, and the remaining steps take about 1 h 14 min"},
		{"session", "", "do not say when they expire"},
	} {
		for name, value := range map[string]string{
			"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_SESSION_TOKEN": tt.token, "AWS_CREDENTIAL_EXPIRATION": tt.expires, "AWS_PROFILE": "",
		} {
			t.Setenv(name, value)
		}
		provider, err := aws.New(t.Context(), aws.Config{Region: "us-east-1"})
		if err != nil {
			t.Fatal(err)
		}
		var out notes
		(&Runner{provider: provider, reporter: &out}).warnIfAWSCredentialsMayExpire(t.Context(), 74*time.Minute)
		if (out.Len() == 0) != (tt.want == "") || !strings.Contains(out.String(), tt.want) {
			t.Errorf("token %q until %q: %q; want %q", tt.token, tt.expires, &out, tt.want)
		}
	}
}

func TestCredentialsThatExpireWhileTheControlPlaneIsReplacedAreWarnedOf(t *testing.T) {
	step := plan.Planned{Cost: plan.Cost{Minutes: 10}}
	for left, want := range map[time.Duration]int{15 * time.Minute: 1, time.Hour: 0} {
		if lines := adviseOnExpiry(t.Context(), "atlas", time.Now().Add(left), nil)(step); len(lines) != want {
			t.Errorf("with %v left: %q, want %d warnings", left, lines, want)
		}
	}
}
