package migratecmd

import (
	"context"

	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/migrate/show/status"
)

// CompleteCommands adds to the commands of a run what this machine remembers of it, as muster status does. c must name the state store.
func CompleteCommands(ctx context.Context, c runstate.Commands, record runstate.Record) (status.Reader, error) {
	h, err := runner.HistoryOf(record, 0) // the flags do not depend on the number of runs
	if err != nil {
		return status.Reader{}, err
	}

	return readerOf(ctx, c, c.State, record, h), nil
}
