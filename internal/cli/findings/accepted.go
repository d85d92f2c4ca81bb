package findings

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/lists"
)

// ReadAccepted reads the files of --accept, of which an empty name stands for none. It warns of entries that are probably mistakes.
func ReadAccepted(ctx context.Context, s console.Streams, files ...string) (all []audit.Acceptance, _ error) {
	for _, file := range files {
		accepted, err := readAcceptedFile(ctx, s, file)
		if err != nil {
			return nil, err
		}
		all = append(all, accepted...)
	}

	return all, nil
}

func readAcceptedFile(ctx context.Context, s console.Streams, file string) ([]audit.Acceptance, error) {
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
	for i, a := range accepted {
		switch entry := fmt.Sprintf("%s: entry %d (%s)", file, i+1, a.ID); {
		case !time.Now().Before(a.Until):
			console.Warnf(s.Err, "%s has expired after %s, and accepts nothing", entry, a.LastDay())
		case a.BlankSubject:
			console.Warnf(s.Err, "%s has an empty subject, so it accepts every finding with that ID", entry)
		}
	}
	return accepted, nil
}

// WarnOfOtherSubjects warns of each entry of --accept that matches no finding, although one with its ID is not accepted.
func WarnOfOtherSubjects(w io.Writer, accepted []audit.Acceptance, found []audit.Finding) {
	for _, a := range accepted {
		open, isOpen := lists.Find(found, func(f audit.Finding) bool { return f.ID == a.ID && f.Accepted == nil })
		if isOpen && a.Subject != "" && !a.Until.IsZero() && !slices.ContainsFunc(found, func(f audit.Finding) bool { return a.HasSubject(f.Subject) }) {
			console.Warnf(w, "--accept: no finding %s has the subject %q; one has %q", a.ID, a.Subject, open.Subject)
		}
	}
}
