//go:build kops

package aws_test

import (
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/testing/awstest"
)

// The emulator calls every target healthy, so the successor looks like one that the strict check has failed to keep out. The scenario
// outage-1 has one that stays registered.
func TestAWSTheHealthCheckIsStrictOnlyDuringAHandover(t *testing.T) {
	sample := awstest.LoadSample(t, awstest.Start(t), "gossip-1.35")
	o, ctx := operate(t, sample.Name), t.Context()
	listener := func() cloud.Listener {
		lb, _ := observe(t, sample.Name).APIBalancer()
		l, _ := lb.Listener(443)
		return l
	}
	wantCheck := func(when, want string) {
		t.Helper()
		if got := listener().Check; got != want {
			t.Errorf("%s, the health check is %q, want %q", when, got, want)
		}
	}
	g := groupNamed(t, observe(t, sample.Name), "control-plane-us-east-1a")
	twice(t, "enlarge", func() error { return o.Enlarge(ctx, g.ID) })
	twice(t, "tighten", func() error { return o.TightenHealthCheck(ctx, g.ID) })
	wantCheck("during the handover", "HTTPS /muster-handover")

	successor := slices.DeleteFunc(ids(groupNamed(t, observe(t, sample.Name), g.Name)), func(id string) bool { return id == ids(g)[0] })[0]
	if left, err := o.Withhold(ctx, successor); err != nil || !left || slices.ContainsFunc(listener().Targets, func(t cloud.Target) bool { return t.ID == successor && t.Works() }) {
		t.Errorf("Withhold: %t, %v; want %s deregistered from %+v", left, err, successor, listener().Targets)
	}
	wantCheck("after it has failed", "TCP")

	twice(t, "tighten", func() error { return o.TightenHealthCheck(ctx, g.ID) })
	twice(t, "retire", func() error { return o.Retire(ctx, g.ID, successor) })
	twice(t, "shrink", func() error { return o.Shrink(ctx, g.ID) })
	wantCheck("while a successor boots", "HTTPS /muster-handover")

	twice(t, "restore", func() error { return o.RestoreHealthCheck(ctx, g.ID) })
	wantCheck("afterwards", "TCP")
}
