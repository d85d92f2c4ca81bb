// Package auditflags has the flags that muster audit and muster rehearse share, about what
// neither state store nor cloud tells of a cluster, and gathers that. It judges nothing.
package auditflags

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/audit/probe"
	"github.com/muster-dev/muster/internal/cli/console"
)

// Flags say what else an audit looks at.
type Flags struct {
	NoProbes bool
	Gossip   string   // a file
	Hosts    []string // INSTANCE=FILE
}

// AddTo gives a command the flags.
func (f *Flags) AddTo(cmd *cobra.Command) {
	set := cmd.Flags()
	set.BoolVar(&f.NoProbes, "no-probes", false, "skip the DNS lookups and TLS handshakes from this machine")
	set.StringVar(&f.Gossip, "gossip", "", "`file` with the output of muster gossip inspect -o json, or - for standard input")
	set.StringArrayVar(&f.Hosts, "hosts", nil, "`INSTANCE=FILE`: a copy of the /etc/hosts of the node with this instance ID; may be repeated")
}

// probesTimeout bounds all look-ups and handshakes together.
const probesTimeout = 10 * time.Second

// Probe adds what names and servers answer from here, unless the flags forbid it. It fails
// only if ctx ends.
func (f Flags) Probe(ctx context.Context, s console.Streams, in *audit.Input) error {
	if in.Cloud == nil || f.NoProbes {
		return nil
	}
	if console.IsTerminal(s.Err) {
		fmt.Fprintf(s.Err, "muster: reading the serving certificates of %s ...\n", in.Spec.Name)
	}
	probing, cancel := context.WithTimeout(ctx, probesTimeout)
	defer cancel()
	probes := probe.Run(probing, *in, probe.Config{})
	in.Probes = &probes
	return ctx.Err()
}
