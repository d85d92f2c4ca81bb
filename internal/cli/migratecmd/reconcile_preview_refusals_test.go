package migratecmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
)

func TestTheJSONOfADryRunHasEachRefusalOfAStart(t *testing.T) {
	for name, c := range map[string]struct {
		edit  func(*dryRun)
		want  []refusalCause
		ready bool
	}{
		"nothing":               {func(*dryRun) {}, nil, true},
		"a skipped check":       {func(d *dryRun) { d.Upgrade.NotChecked = []string{"add-ons"} }, nil, true},
		"a missing permission":  {func(d *dryRun) { d.Denied = "patch on nodes" }, []refusalCause{causeDenied}, true},
		"an unreadable volume":  {func(d *dryRun) { d.Upgrade.Denied = []string{"etcd volumes"} }, []refusalCause{causeDenied}, true},
		"two refusals":          {func(d *dryRun) { d.Refused, d.Refusals = "a", []string{"a", "b"} }, []refusalCause{causeBlocked, causeBlocked}, false},
		"no kOps, and no API":   {func(d *dryRun) { d.Missing, d.Unknown = []string{"kOps", "API"}, []string{"API"} }, []refusalCause{causeBlocked, causeUnknown}, false},
		"a change by another":   {func(d *dryRun) { d.Changed = []string{"the spec"} }, []refusalCause{causeBlocked}, false},
		"a failed precondition": {func(d *dryRun) { d.Checks = []journal.GateResult{{Verdict: journal.Fail}} }, []refusalCause{causeBlocked}, false},
		"an undecided one":      {func(d *dryRun) { d.Checks = []journal.GateResult{{Verdict: journal.Unknown}} }, []refusalCause{causeUnknown}, false},
		"an unknown step":       {func(d *dryRun) { d.Steps[0].Unknown = "no answer" }, []refusalCause{causeUnknown}, false},
		"a pause":               {func(d *dryRun) { d.Control.Paused = &runstate.Request{} }, []refusalCause{causeBlocked}, false},
	} {
		d := exampleDryRun()
		c.edit(&d)

		out := d.toJSON()
		var got []refusalCause
		for _, r := range out.Refusals {
			got = append(got, r.Cause)
		}
		if !slices.Equal(got, c.want) || out.Ready != c.ready || out.Refusals == nil {
			t.Errorf("%s: ready is %t, and the refusals are %+v", name, out.Ready, out.Refusals)
		}
	}
}

func TestADryRunThatACheckEndsStillPrintsItsJSON(t *testing.T) {
	for want, cause := range map[refusalCause]error{
		causeBlocked: &reconcile.RefusedError{Why: "the plan is manual"},
		causeDenied:  &runner.InputError{Err: fmt.Errorf("ec2:DescribeInstances: %w", cloud.ErrDenied)},
		causeUnknown: errors.New("the cloud does not answer"),
	} {
		var out strings.Builder
		o := reconcileOptions{}
		o.output = "json"
		err := o.reportFailedCheck(console.Streams{Out: &out}, runner.Request{DryRun: true}, &runner.CheckError{Err: cause})

		var got struct{ Refusals []refusal }
		if !errors.Is(err, cause) || json.Unmarshal([]byte(out.String()), &got) != nil || !slices.Equal(got.Refusals, []refusal{{want, cause.Error()}}) {
			t.Errorf("%v: got %v, and %s", cause, err, &out)
		}
	}
}
