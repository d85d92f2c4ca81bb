package plancmd

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/verdict"
	"github.com/muster-dev/muster/internal/shell"
	"github.com/muster-dev/muster/internal/trial"
)

// The files that the printed commands use. With a kubeconfig of its own, the copy does not become the operator's current context.
const trialManifest, trialKubeconfig = "trial.yaml", "trial.kubeconfig"

// NewTrial returns the command muster trial, which prints the manifest of a small copy of a cluster.
func NewTrial(s console.Streams) *cobra.Command {
	var f statestore.Flags
	cmd := &cobra.Command{
		Use:   "trial [NAME]",
		Short: "Print the manifest of a small copy of a cluster, to try the migration on",
		Long: "Trial prints the manifest of a small copy of a cluster on AWS. The copy has its own name, VPC and IAM roles. " +
			"Trial only reads the state store, and creates nothing.\n\n" +
			"On standard error, it lists what the copy leaves out, what costs money, how the two plans differ, " +
			"and the commands that create, migrate and delete the copy.\n\n" + console.ExitCodes,
		Example: "  muster trial atlas.k8s.local > trial.yaml",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.ParseNameToRead(s, cmd, args, kube.Config{}); err != nil {
				return err
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), statestore.Timeout)
			defer cancel()
			return printTrial(ctx, s, f)
		},
	}
	f.AddTo(cmd)
	return cmd
}

func printTrial(ctx context.Context, s console.Streams, f statestore.Flags) error {
	st, original, err := f.Read(ctx, s)
	if err != nil {
		return err
	}
	gossips, err := nodesGossip(ctx, st, original)
	if err != nil {
		return err
	}
	copied, err := trial.New(trial.Config{Original: original, State: st.URL(), GossipSecret: rand.Text(), NodesGossip: gossips})
	if err != nil {
		return console.UsageError{Err: console.FirstError(err)}
	}
	version := original.KopsVersion
	target := shell.Target{Name: copied.Name, State: f.Shell().State, Kubeconfig: trialKubeconfig, KopsBinary: shell.KopsOfVersion(version)}
	if k := verdict.FindKops(ctx, kopsbin.Open, f.State, version, func(v string) bool { return v == version }); k != nil {
		target.KopsBinary = k.Path
	} else {
		copied.Notes = append(copied.Notes, fmt.Sprintf("The commands need the original's kOps %s in your PATH, with the name %s.", version, target.KopsBinary))
	}
	if err := checkNameIsFree(ctx, st, target); err != nil {
		return err
	}
	plans, err := copied.ComparePlans(ctx)
	if err != nil {
		return err
	}
	if _, err := s.Out.Write(copied.Manifest); err != nil {
		return err
	}
	fmt.Fprintf(s.Err, "%s is a small copy of %s. Nothing was created.\n", copied.Name, original.Name)
	printSection(s.Err, "LEFT OUT", lists.Map(slices.Sorted(maps.Keys(copied.LeftOut)), func(reason string) string {
		return reason + ": " + lists.Join(copied.LeftOut[reason], humanize.Line)
	})...)
	printSection(s.Err, "THE PLANS, ACCORDING TO THE SPECS", plans...)
	printSection(s.Err, "WHAT COSTS MONEY UNTIL YOU DELETE THE COPY", copied.Costs...)
	printSection(s.Err, "WHAT THE COPY NEEDS OF YOUR QUOTAS IN THE REGION", copied.Quotas...)
	printSection(s.Err, "BEFORE YOU START", copied.Notes...)
	printTrialCommands(s.Err, copied, target)
	return nil
}

// nodesGossip reports whether a cluster's nodes use gossip although its spec has the DNS type None, because no update has applied that.
func nodesGossip(ctx context.Context, st store.Store, stored *store.Cluster) (bool, error) {
	spec, err := stored.Parse()
	if err != nil || !spec.UsesNoneDNS() { // trial.New reports a spec that cannot be parsed
		return false, nil
	}

	seen, err := observe.ReadStore(ctx, st, stored.Name)
	if err != nil {
		return false, err
	}

	return seen.ConfiguresOnlyGossip(), nil
}

// checkNameIsFree refuses a copy whose folder in the state store has any object, since kOps would adopt or delete it.
func checkNameIsFree(ctx context.Context, st store.Store, t shell.Target) error {
	names, err := st.Names(ctx, t.Name)
	switch {
	case err != nil || len(names) == 0:
		return err
	case slices.Contains(names, "config"):
		return console.Usagef("the copy %s already exists in %s; to delete it, run: %s", t.Name, st.URL(), deleteCommand(t))
	}
	return console.Usagef("%s has files of an earlier copy; delete that folder", store.Where(st, t.Name))
}

func deleteCommand(t shell.Target) shell.Line { return t.Kops("delete cluster").Add("--yes") }

func printTrialCommands(w io.Writer, copied *trial.Copy, t shell.Target) {
	printSection(w, "With the manifest in "+trialManifest+", create the copy:", copied.CreateScript(t, trialManifest).Lines()...)
	printSection(w, "Migrate the copy:", t.Muster("migrate").Flag("--kubeconfig", t.Kubeconfig).Flag("--kops-before", t.KopsBinary).String())
	printSection(w, "Delete the copy, also if a command has failed:", deleteCommand(t).String())
}

// printSection prints indented lines below a title. A value from the spec cannot begin a line of its own, and pass for a command.
func printSection(w io.Writer, title string, lines ...string) {
	if len(lines) > 0 {
		fmt.Fprintf(w, "\n%s\n", title)
	}
	for _, line := range lines {
		fmt.Fprintf(w, "  %s\n", strings.ReplaceAll(line, "\n", " "))
	}
}
