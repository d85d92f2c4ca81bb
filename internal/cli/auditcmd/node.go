package auditcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/audit/binscan"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/node/daemon"
)

type auditNodeOptions struct {
	node   bool
	root   string
	binary string
	output string
}

func auditBinariesForUnmaintainedModules(ctx context.Context, s console.Streams, o auditNodeOptions) error {
	if err := console.CheckOutput(o.output, "table", "json", "cyclonedx"); err != nil {
		return err
	}
	r, err := scanGoBinaries(ctx, s, o)
	if err != nil {
		return err
	}
	switch o.output {
	case "cyclonedx":
		data, err := binscan.SBOM(r, daemon.Version())
		if err != nil {
			return err
		}
		_, err = s.Out.Write(data)
		return err
	case "json":
		err = console.WriteJSON(s.Out, r)
	default:
		err = printUnmaintainedModules(s, r)
	}
	if err != nil {
		return err
	}
	if slices.ContainsFunc(r.Binaries, func(p binscan.Binary) bool { return len(p.Unmaintained) > 0 }) {
		return console.ErrFound
	}
	return nil
}

func scanGoBinaries(ctx context.Context, s console.Streams, o auditNodeOptions) (binscan.Report, error) {
	if o.binary != "" {
		p, err := binscan.ReadFile(o.binary)
		switch {
		case errors.Is(err, binscan.ErrNotGo), errors.Is(err, fs.ErrNotExist):
			return binscan.Report{}, console.UsageError{Err: err}
		case err != nil:
			return binscan.Report{}, err
		}
		return binscan.Report{Scanned: 1, Binaries: []binscan.Binary{p}, Unreadable: []string{}}, nil
	}
	root := cmp.Or(o.root, "/") // without --root, it is --node
	if info, err := os.Stat(root); err != nil || !info.IsDir() {
		return binscan.Report{}, console.Usagef("--root %q is not a readable directory", root)
	}
	scanned, last, every := 0, time.Now(), 10*time.Second
	if console.IsTerminal(s.Err) {
		every = 2 * time.Second
	}
	return binscan.Scan(ctx, root, func(path string) {
		if scanned++; time.Since(last) > every {
			last = time.Now()
			fmt.Fprintf(s.Err, "muster: scanned %s, now at %s\n", humanize.Count(scanned, "file"), path)
		}
	})
}

func printUnmaintainedModules(s console.Streams, r binscan.Report) error {
	var rows [][]string
	for _, p := range r.Binaries {
		path := p.Path
		if p.Running {
			path += " (running)"
		}
		for _, d := range p.Unmaintained {
			rows = append(rows, []string{"MU402", "high", fmt.Sprintf("%s contains %s %s, last released %s: %s", path, d.Path, d.Version, d.LastRelease, d.Why)})
		}
	}
	binaries := console.Count(len(r.Binaries), "Go binary", "Go binaries")
	page := newPage(s)
	page.linef("%s in %s; %s scanned, %s unreadable", humanize.Count(len(rows), "unmaintained module"), binaries, humanize.Count(r.Scanned, "file"), humanize.Thousands(len(r.Unreadable)))
	page.addTableRows(rows)
	return page.print()
}
