package plancmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

// printDiff prints how now differs from the plan saved in the file of --diff, and returns an error if that is drift.
func (o *planOptions) printDiff(ctx context.Context, s console.Streams, now plan.File) error {
	data, err := s.ReadText(ctx, o.diff)
	if err != nil {
		return console.Usagef("--diff: %w", err)
	}
	saved, err := plan.Read(ctx, o.diff, data, "")
	if err != nil {
		return err
	}
	facts := plan.Changed(saved.Observed, now.Observed)
	if o.manifest != nil {
		facts = saved.ChangedFacts(now, o.manifest)
	}
	lines := append(plan.Diff(saved.Plan, now.Plan), facts...)
	if len(lines) == 0 {
		_, err := fmt.Fprintf(s.Out, "the same plan as in %s\n", o.diff)
		return err
	}
	// A manifest and the flags determine a plan. A live cluster also has the sizes of its groups.
	sameSizes := slices.EqualFunc(saved.Problem.Groups, now.Problem.Groups, func(a, b plan.Group) bool { return a.Size() == b.Size() })
	sameInput := len(facts) == 0 && saved.SameOptions(now) && (o.manifest != nil || sameSizes)

	// Builds from source have no version to compare, but the same input gets the same limit from one build.
	otherDefault := saved.Problem.LaunchesAnyTogether() != now.Problem.LaunchesAnyTogether()
	otherRelease := saved.Model != now.Model || saved.BinaryVersion != now.BinaryVersion || otherDefault
	if sameInput && otherRelease && now.Refused == nil {
		return o.reportOtherRelease(ctx, s, saved, lines)
	}
	if _, err := fmt.Fprintln(s.Out, strings.Join(lines, "\n")); err != nil {
		return err
	}
	return console.Findings{Err: errors.New("the plan differs from that in " + o.diff)}
}

// reportOtherRelease answers --diff where only Muster has changed since the plan was saved. That is not drift, so a pipeline
// that passed before an upgrade still passes. The operator has to know it all the same, above all if the plan can no longer run.
func (o *planOptions) reportOtherRelease(ctx context.Context, s console.Streams, saved plan.File, differences []string) error {
	err := saved.Recheck(ctx, o.diff)
	refused, unsafe := errors.AsType[*plan.FileError](err)
	if err != nil && !unsafe {
		return err
	}
	input := "manifest"
	if o.manifest == nil {
		input = "cluster"
	}
	if _, err := fmt.Fprintf(s.Out, "no difference in the %s or the flags since %s was made\n", input, o.diff); err != nil {
		return err
	}
	fmt.Fprintf(s.Err, "muster: another release of Muster made %s; a new plan would differ as follows:\n", o.diff)
	for _, line := range differences {
		fmt.Fprintln(s.Err, "  "+line)
	}
	if unsafe {
		fmt.Fprintf(s.Err, "muster: warning: muster reconcile refuses to start %v\n", refused)
	}
	return nil
}
