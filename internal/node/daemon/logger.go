package daemon

import (
	"io"
	"log/slog"

	"github.com/coreos/go-systemd/v22/journal"

	"github.com/muster-dev/muster/internal/node/config"
)

// Logger returns the log that [Main] would have, for a daemon with a command line of its own: with priorities, where the journal reads it.
func Logger(cfg config.Log, stderr io.Writer) *slog.Logger {
	toJournal, err := journal.StderrIsJournalStream()
	return newLogger(cfg, stderr, toJournal && err == nil)
}
