package runner

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster/awslogin"
	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/testing/ssotest"
)

type notedProgress struct {
	reconcile.Progress
	notes []string
}

func (p *notedProgress) Note(text string) { p.notes = append(p.notes, text) }

func TestTheEndOfALoginIsWarnedOf(t *testing.T) {
	const logIn = "; log in with: aws sso login --profile " + ssotest.Profile
	sso := ssotest.New(t, time.Hour, 0)
	server := httptest.NewServer(sso.Before(http.NotFoundHandler()))
	defer server.Close()
	sso.Environ(server.URL)

	ctx := awslogin.NewContext(t.Context())
	provider, err := aws.New(ctx, aws.Config{})
	if err != nil {
		t.Fatal(err)
	}
	beforeTheRun := func() string {
		var out notes
		(&Runner{reporter: &out}).warnIfLoginEnds(ctx, 74*time.Minute)
		return out.String()
	}
	advise, step := adviseOnExpiry(ctx, "atlas", time.Time{}, provider), plan.Planned{Cost: plan.Cost{Minutes: 20}}

	sso.LogInUntil(time.Now().Add(40*time.Minute + 50*time.Second))
	if got := beforeTheRun(); !strings.Contains(got, "the AWS login ends in 40 min, and the remaining steps take about 1 h 14 min"+logIn) {
		t.Errorf("before the run: %q", got)
	}
	if got := advise(step); len(got) != 1 || !strings.HasSuffix(got[0], "this step and its rollback take about 40 min"+logIn) {
		t.Errorf("before the control plane is replaced: %q", got)
	}

	sso.LogInUntil(time.Now().Add(8 * time.Hour))
	if got := beforeTheRun(); got != "" || len(advise(step)) > 0 {
		t.Errorf("after a new login: %q, %q", got, advise(step))
	}

	var progress notedProgress
	defer watchLogin(ctx, &progress).Stop()
	sso.EndLogin()
	_ = awslogin.FromContext(ctx).Check(ctx) // as the next renewal would
	if got := progress.notes; len(got) != 1 || !strings.HasPrefix(got[0], "warning: the AWS credentials expire at ") || !strings.HasSuffix(got[0], logIn) {
		t.Errorf("during the run: %q", got)
	}
}
