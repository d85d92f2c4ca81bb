package labcmd

import (
	"context"
	"fmt"
	"log/slog"
	"os/signal"
	"syscall"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/rehearse/lab"
	"github.com/muster-dev/muster/internal/rehearse/labctl"
)

// SuperviseVerb is the hidden subcommand that `muster lab up` leaves running.
const SuperviseVerb = "lab-supervise"

// Supervise runs a lab in the background until it is stopped. args are the directory, the manifest, the initial DNS
// mode and the gossip protocol (both may be empty), whether to use network namespaces, and the binaries of a real
// control plane, empty for the built-in one.
func Supervise(args []string, log *slog.Logger) error {
	if len(args) != 7 {
		return fmt.Errorf("want DIR MANIFEST DNS-MODE PROTOCOL NETNS KUBE-APISERVER ETCD, got %d arguments", len(args))
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	m, err := console.Streams{}.ReadManifest(ctx, args[1])
	if err != nil {
		return err
	}
	binaries, err := lab.FindBinaries()
	if err != nil {
		return err
	}
	return labctl.Supervise(ctx, args[0], args[1], lab.Config{
		Cluster:  m.Spec,
		Start:    initialDNSMode(m.Spec, args[2]),
		Mesh:     lab.Mesh(args[3]),
		Binaries: binaries,
		Netns:    args[4] == "true",
		Log:      log,

		Kubernetes: lab.Kubernetes{APIServer: args[5], Etcd: args[6]},
	})
}

// initialDNSMode returns the DNS mode that a lab starts in: the requested one, or else that of the spec.
func initialDNSMode(c *cluster.Cluster, asked string) cluster.DNSMode {
	switch {
	case asked != "":
		return cluster.DNSMode(asked)
	case c.UsesNoneDNS():
		return cluster.None
	}
	return cluster.Gossip
}
