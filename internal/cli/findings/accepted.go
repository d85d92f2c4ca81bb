package findings

import (
	"context"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
)

// ReadAccepted reads the file of --accept; nothing if the flag is empty.
func ReadAccepted(ctx context.Context, s console.Streams, file string) ([]audit.Acceptance, error) {
	if file == "" {
		return nil, nil
	}
	data, err := s.ReadText(ctx, file)
	if err != nil {
		return nil, console.Usagef("cannot read the accepted findings: %w", err)
	}
	accepted, err := audit.ReadAcceptances(data)
	if err != nil {
		return nil, console.Usagef("%s: %w", file, err)
	}
	return accepted, nil
}
