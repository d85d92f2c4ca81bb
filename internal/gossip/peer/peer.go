// Package peer is the part of muster-peer that muster-agent lacks: the gossip meshes, adapted to the node daemon.
package peer

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/netip"
	"slices"

	"github.com/muster-dev/muster/internal/gossip/netaddr"
	"github.com/muster-dev/muster/internal/gossip/protokube"
	"github.com/muster-dev/muster/internal/gossip/protokube/takeover"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/node"
	"github.com/muster-dev/muster/internal/node/config"
	"github.com/muster-dev/muster/internal/node/daemon"
	"github.com/muster-dev/muster/internal/node/mesh/memberlist"
	"github.com/muster-dev/muster/internal/node/record"
	"github.com/muster-dev/muster/internal/node/status"
)

// NewMesh creates the native gossip mesh of a node, for the node daemon.
func NewMesh(cfg config.Config, verifier record.Verifier, log *slog.Logger) (node.GossipMesh, error) {
	o, err := memberlist.New(memberlist.Config{
		Cluster:  cfg.Cluster,
		Node:     cfg.Node,
		Bind:     cfg.Mesh.Listen.AddrPort,
		Keyring:  cfg.Mesh.Keyring,
		Seeds:    seedsFunc(*cfg.Mesh),
		Verifier: verifier,
		Logger:   log,
	})
	if err != nil {
		return nil, fmt.Errorf("configure the gossip mesh: %w", err)
	}
	return nativeMesh{o}, nil
}

// nativeMesh adds the view for status and metrics.
type nativeMesh struct{ *memberlist.Mesh }

// View returns the mesh's status: the sorted names of live members, and the counts of records held and rejected.
func (o nativeMesh) View() *status.MeshView {
	stats := o.Stats()
	v := &status.MeshView{Records: stats.Records, Dropped: stats.Dropped}
	for _, m := range o.Members() {
		if m.State == memberlist.Alive {
			v.Members = append(v.Members, m.Name)
		}
	}
	slices.Sort(v.Members)
	return v
}

// seedsFunc returns a function that lists the configured seeds and those of the seeds file, which is read each time
// because it may have been updated.
func seedsFunc(cfg config.Mesh) func(context.Context) ([]netip.AddrPort, error) {
	return func(context.Context) ([]netip.AddrPort, error) {
		all := slices.Clone(cfg.Seeds)
		if cfg.SeedsFile == "" {
			return all, nil
		}
		found, err := netaddr.ReadSeeds(cfg.SeedsFile)
		if err != nil {
			err = fmt.Errorf("seedsFile: %w", err)
		}
		for _, a := range found {
			if a.Port() == 0 {
				return all, fmt.Errorf("seedsFile %s: %s has no port; write ADDRESS:PORT", cfg.SeedsFile, a.Addr())
			}
			all = append(all, a)
		}
		return all, err
	}
}

// Main runs muster-peer and returns its exit code. The verbs takeover and release replace and restore protokube. With
// protokube's verb or any of its flags it runs in protokube's place; otherwise as a node daemon.
func Main(args []string, stdout, stderr io.Writer) int {
	if len(args) > 0 && (args[0] == takeover.VerbTakeover || args[0] == takeover.VerbRelease) {
		return takeover.Main(name, readLocalProtokube, clouds(), args, &humanize.Sanitizer{W: stdout}, &humanize.Sanitizer{W: stderr})
	}
	if protokube.IsSelected(args) {
		return protokube.Main(name, NewLegacyMesh, clouds(), args, &humanize.Sanitizer{W: stdout}, &humanize.Sanitizer{W: stderr})
	}
	if len(args) > 0 && args[0] == "status" {
		if err := takeover.DiagnoseStatus(args[1:]); err != nil {
			fmt.Fprintf(&humanize.Sanitizer{W: stderr}, "%s: %v\n", name, err)
			return 1 // as for any daemon that does not answer
		}
	}
	return daemon.Main(name, NewMesh, args, stdout, stderr)
}

const name = "muster-peer"
