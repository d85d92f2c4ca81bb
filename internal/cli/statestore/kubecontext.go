package statestore

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kube"
)

// ParseNameOrContext is [Flags.ParseName], but without a name it takes that of the cluster of the kubeconfig's context, as
// kOps does (v1.36.2:cmd/kops/root.go, ClusterName). An empty argument or --name is still an error. It is for commands that
// change nothing, or that have the name confirmed.
func (f *Flags) ParseNameOrContext(cmd *cobra.Command, args []string, kubeconfig kube.Config) (fromContext bool, err error) {
	if len(args) > 0 || f.Name != "" || cmd.Flags().Changed("name") {
		return false, f.ParseName(cmd, args)
	}
	all, err := kube.ReadContexts(kubeconfig.Kubeconfig)
	if err != nil {
		return false, console.Usagef("%w; the kubectl context has none either: %w", f.RequireName(), errors.Unwrap(err))
	}
	if f.Name = all.Clusters[cmp.Or(kubeconfig.Context, all.Current)]; f.Name == "" && kubeconfig.Context != "" {
		return false, console.Usagef("--context %q: the kubeconfig has no such context; list them with kubectl config get-contexts", kubeconfig.Context)
	}
	return f.Name != "", f.RequireName()
}

// ParseNameToRead is [Flags.ParseNameOrContext], and says on standard error if the name is from the context.
func (f *Flags) ParseNameToRead(s console.Streams, cmd *cobra.Command, args []string, kubeconfig kube.Config) error {
	fromContext, err := f.ParseNameOrContext(cmd, args, kubeconfig)
	if fromContext && err == nil {
		fmt.Fprintf(s.Err, "muster: using cluster %s, from the kubectl context\n", humanize.Short(f.Name))
	}
	return err
}
