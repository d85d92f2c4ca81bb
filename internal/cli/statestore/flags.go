// Package statestore connects commands to a cluster in a state store: it has the flags that select both, observes the
// cluster's cloud, and shows changes for confirmation before it writes them.
//
// It is the command-line side of package store, which has the drivers and the layout. Nothing is written without
// confirmation, and never over a version that was not read.
package statestore

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/shell"
)

// Timeout bounds what a command does with the state store, waiting for
// another writer included.
const Timeout = 2 * time.Minute

// Flags name a cluster in a state store, as kOps spells them.
type Flags struct {
	State string // URL of the state store
	Name  string // of the cluster

	stateFlag *pflag.Flag
	fileState string // the state store in kOps's configuration file, if that was needed
}

// AddTo adds --state and --name to a command. As in kOps, they default to KOPS_STATE_STORE and KOPS_CLUSTER_NAME.
// If neither --state nor the variable is given, the methods that check the name or open the store set State to [DefaultState].
func (f *Flags) AddTo(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.State, "state", os.Getenv("KOPS_STATE_STORE"), "`URL` of the state store: s3://, gs://, azureblob://, file:// (KOPS_STATE_STORE, or ~/.kops.yaml)")
	f.stateFlag = cmd.Flags().Lookup("state")
	cmd.Flags().StringVar(&f.Name, "name", os.Getenv("KOPS_CLUSTER_NAME"), "`cluster` name (KOPS_CLUSTER_NAME)")
}

// readConfig takes the state store from kOps's configuration file if there is none yet. An empty --state, such as that of
// an unset shell variable, does not select the file's.
func (f *Flags) readConfig() (err error) {
	if f.State == "" && f.stateFlag != nil && !f.stateFlag.Changed {
		f.fileState, err = DefaultState()
		f.State = f.fileState
	}
	return err
}

// Open opens the state store.
func (f *Flags) Open(ctx context.Context, s console.Streams) (store.Store, error) {
	if err := f.readConfig(); err != nil {
		return nil, err
	}
	if f.State == "" {
		return nil, console.Usagef("no state store; give --state or set KOPS_STATE_STORE, such as s3://kops-state")
	}
	return runner.BackendsOf(ctx).Store(ctx, f.State, func(text string) { fmt.Fprintln(s.Err, "muster: "+text) })
}

// ParseName takes the name of the cluster from an argument or from the flag.
func (f *Flags) ParseName(cmd *cobra.Command, args []string) error {
	switch {
	case len(args) > 1:
		return console.CommandLinef(cmd, "%s takes one cluster, not %d", cmd.CommandPath(), len(args))
	case len(args) == 1 && cmd.Flags().Changed("name") && args[0] != f.Name:
		return console.Usagef("two cluster names, %q and --name %q; give one", args[0], f.Name)
	case len(args) == 1 && console.LooksLikeFile(args[0]):
		return console.CommandLinef(cmd, "%q is a file, not a cluster name", args[0])
	case len(args) == 1:
		f.Name = args[0]
	}
	return f.RequireName()
}

// Shell returns how a printed command names the same cluster. It leaves out a state store that Muster and kOps find by themselves.
func (f *Flags) Shell() shell.Target {
	if f.State == cmp.Or(os.Getenv("KOPS_STATE_STORE"), f.fileState) {
		return shell.Target{Name: f.Name}
	}
	return shell.Target{Name: f.Name, State: f.State}
}

// RequireName refuses flags without the name of a cluster.
func (f *Flags) RequireName() error {
	if f.Name == "" {
		return console.Usagef("no cluster name; give --name or set KOPS_CLUSTER_NAME")
	}
	_ = f.readConfig() // Open reports a broken file; a command may not need the store
	return nil
}

// Read opens the store and reads the cluster that the flags name.
func (f *Flags) Read(ctx context.Context, s console.Streams) (store.Store, *store.Cluster, error) {
	st, err := f.Open(ctx, s)
	if err != nil {
		return nil, nil, err
	}
	c, err := store.Read(ctx, st, f.Name)
	return st, c, f.withClusterNames(ctx, st, err)
}

// Warn says on standard error which fields of a cluster kOps does not have, and for how long it supports one that
// gossips. A kOps version that cannot be read counts as not known; muster validate reports it.
func Warn(s console.Streams, c *store.Cluster, parsed *cluster.Cluster) {
	s.WarnUnknown(parsed)
	WarnGossip(s, c, parsed)
}

// WarnGossip says on standard error for how long kOps supports a cluster that gossips.
func WarnGossip(s console.Streams, c *store.Cluster, parsed *cluster.Cluster) {
	r, _, _ := c.Release()
	if notice := parsed.GossipNotice(r); notice != "" {
		fmt.Fprintln(s.Err, "deprecated: "+notice)
	}
}
