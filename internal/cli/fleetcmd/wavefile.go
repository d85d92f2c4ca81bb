package fleetcmd

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/fleet"
	"github.com/muster-dev/muster/internal/fleet/wave"
	"github.com/muster-dev/muster/internal/shell"
)

// waveFile is the flag that names a fleet.
type waveFile struct {
	path string
	// reconcileArgs are the further flags of a printed muster fleet reconcile.
	reconcileArgs shell.Line
}

func (w *waveFile) addTo(cmd *cobra.Command) {
	cmd.Flags().StringVar(&w.path, "plan", "", "wave `file` that muster fleet plan wrote")
}

// command returns another command about the same fleet, as it is typed.
func (w waveFile) command(verb string) shell.Line {
	return shell.Command("muster fleet %s --plan %s", verb, w.path)
}

// read reads and parses the wave file of --plan. It is gzipped if its name ends in .gz, as that of a Kubernetes Job does.
func (w waveFile) read(ctx context.Context, s console.Streams) (wave.File, error) {
	if w.path == "" {
		return wave.File{}, console.Usagef("--plan FILE is required; write a wave file with: muster fleet plan -o FILE")
	}

	data, err := w.readText(ctx, s)
	if err != nil {
		return wave.File{}, console.Usagef("--plan: %w", err)
	}

	return wave.Read(ctx, console.InputName(w.path), data)
}

func (w waveFile) readText(ctx context.Context, s console.Streams) ([]byte, error) {
	if filepath.Ext(w.path) != ".gz" {
		return s.ReadText(ctx, w.path)
	}

	data, err := s.ReadFile(ctx, w.path)
	if err != nil {
		return nil, err
	}

	s.In, err = gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, fmt.Errorf("%s: %w; if the file is not compressed, remove .gz from its name", w.path, err)
	}

	return s.ReadText(ctx, console.Stdin)
}

// open reads the file and opens its state stores. named are clusters that have to be in it.
func (w waveFile) open(ctx context.Context, s console.Streams, named ...string) (f fleet.Fleet, err error) {
	if f.File, err = w.read(ctx, s); err != nil {
		return f, err
	}
	for _, name := range named {
		if f.WaveOf(name) < 0 {
			return f, console.Usagef("%s has no cluster %q; list its clusters with: %s", w.path, name, w.command("status"))
		}
	}
	f.Stores = make(map[string]store.Store)
	for _, m := range f.Clusters() {
		if f.Stores[m.State] != nil {
			continue
		}
		if f.Stores[m.State], err = (&statestore.Flags{State: m.State}).Open(ctx, s); err != nil {
			return f, err
		}
	}
	return f, nil
}

// checkOverwrite refuses to replace a file that is not a wave file, or the wave file of a fleet in progress: without it,
// that fleet could no longer be paused or resumed.
func (w waveFile) checkOverwrite(ctx context.Context, s console.Streams) error {
	exists, err := s.CheckOverwrite(ctx, w.path, wave.Format)
	if !exists {
		return err
	}
	f, err := w.open(ctx, s)
	inProgress := false
	if err == nil {
		inProgress, err = f.InProgress(ctx)
	}
	switch {
	case err != nil:
		return console.Usagef("-o %s: cannot tell whether its fleet is in progress: %w; use another file name", w.path, err)
	case inProgress:
		return console.Usagef("-o %s is the wave file of fleet %s, which has started and not finished; use another file name, and first stop that fleet with: %s", w.path, f.Short(), w.command("pause"))
	}
	return nil
}
