package reconcile

import (
	"context"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// Validator is an [Executor] whose rolls validate the cluster.
type Validator interface {
	// Validate returns what fails validation now. It changes nothing.
	Validate(ctx context.Context) ([]journal.Failure, error)
}

// FailureAdvice follows a list of validation failures that were there before the migration.
const FailureAdvice = "such failures can stop the replacement of nodes; fix them first, or exempt a pod with --ignore-pod NAMESPACE/NAME"

// validateCluster returns what fails validation before a migration begins, and nothing once it has begun.
func (d *driver) validateCluster(ctx context.Context) []journal.Failure {
	v, ok := d.Executor.(Validator)
	if !ok || d.pos.Pass.Number > 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, cleanupTimeout)
	defer cancel()

	failures, err := v.Validate(ctx)
	if err != nil {
		d.Progress.Note("the cluster could not be validated: " + err.Error())
	}

	for _, f := range failures {
		d.Progress.Note("already failing: " + f.String())
	}

	if len(failures) > 0 {
		d.Progress.Note(FailureAdvice)
	}

	return failures
}
