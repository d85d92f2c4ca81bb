package cmdflags

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/audit/probe"
	"github.com/muster-dev/muster/internal/cli/console"
)

// Audit holds the flags that say what else an audit looks at.
type Audit struct {
	NoProbes bool
	Gossip   string   // a file
	Hosts    []string // INSTANCE=FILE
}

// AddTo adds the flags --no-probes, --gossip and --hosts to cmd.
func (f *Audit) AddTo(cmd *cobra.Command) {
	set := cmd.Flags()
	set.BoolVar(&f.NoProbes, "no-probes", false, "skip the DNS lookups and TLS handshakes from this machine")
	set.StringVar(&f.Gossip, "gossip", "", "`file` with the output of muster gossip inspect -o json, or - for standard input")
	set.StringArrayVar(&f.Hosts, "hosts", nil, "`INSTANCE=FILE`: a copy of the /etc/hosts of the node with this instance ID; may be repeated")
}

// probesTimeout bounds all look-ups and handshakes together.
const probesTimeout = 10 * time.Second

// Probe adds the results of DNS and TLS probes from this machine to in, unless --no-probes is set. It fails only if ctx
// ends.
func (f Audit) Probe(ctx context.Context, s console.Streams, in *audit.Input) error {
	if in.Cloud == nil || f.NoProbes {
		return nil
	}

	wait := s.BeginWait("Reading the serving certificates of " + in.Spec.Name)
	defer wait.End()
	probing, cancel := context.WithTimeout(ctx, probesTimeout)
	defer cancel()
	probes := probe.Run(probing, *in, probe.Config{})
	in.Probes = &probes
	return ctx.Err()
}
