package daemon

import (
	"io"
	"log/slog"

	"github.com/coreos/go-systemd/v22/journal"

	"github.com/muster-dev/muster/internal/node/config"
)

// Logger returns the daemon's logger for binaries that do not call [Main]. It adds priorities if stderr is the journal.
func Logger(cfg config.Log, stderr io.Writer) *slog.Logger {
	toJournal, err := journal.StderrIsJournalStream()
	return newLogger(cfg, stderr, toJournal && err == nil)
}
