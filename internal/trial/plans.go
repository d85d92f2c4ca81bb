package trial

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
)

// ComparePlans plans the migration of both clusters from their specs, with the default options. It returns sentences that say how the
// plans differ, or that they have the same steps.
func (c *Copy) ComparePlans(ctx context.Context) ([]string, error) {
	original, err := plan.Find(ctx, problem.FromSpec(c.original, c.release, plan.Options{}))
	if err != nil {
		return nil, fmt.Errorf("plan the migration of %s: %w", c.original.Name, err)
	}
	copied, err := plan.Find(ctx, problem.FromSpec(c.parsed, c.release, plan.Options{}))
	if err != nil {
		return nil, fmt.Errorf("plan the migration of %s: %w", c.Name, err)
	}
	switch {
	case original.Refused != nil && copied.Refused != nil:
		return []string{"The original has no plan: " + original.Refused.Why, "The copy has no plan either: " + copied.Refused.Why}, nil
	case original.Refused != nil:
		return []string{"The copy has a plan, but the original has none: " + original.Refused.Why}, nil
	case copied.Refused != nil:
		return []string{"The original has a plan, but the copy has none: " + copied.Refused.Why}, nil
	}
	sentences := slices.Concat(describeExtraSteps("original", original, copied), describeExtraSteps("copy", copied, original))
	if steps := plan.IDs(copied.Steps); slices.Equal(steps, plan.IDs(original.Steps)) {
		sentences = []string{fmt.Sprintf("The copy's plan has the same %d steps as the original's.", len(steps))}
	} else if len(sentences) == 0 {
		sentences = []string{"The copy's plan has the original's steps in another order: " + strings.Join(lists.Strings(steps), ", ") + "."}
	}
	if original.Problem.Via == plan.Terraform {
		sentences = append(sentences, "Terraform applies the original's plan, and kOps applies the copy's.")
	}
	return sentences, nil
}

// describeExtraSteps returns a sentence for each step of a plan that another plan lacks.
func describeExtraSteps(owner string, pl, other plan.Plan) (sentences []string) {
	for _, s := range pl.Steps {
		if !slices.Contains(plan.IDs(other.Steps), s.ID) {
			sentences = append(sentences, fmt.Sprintf("Only the %s's plan has the step %s (%s).", owner, s.ID, s.Title))
		}
	}
	return sentences
}
