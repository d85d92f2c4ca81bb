package fleetcmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/muster-dev/muster/internal/cli/cmdflags"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/fleet"
	"github.com/muster-dev/muster/internal/fleet/wave"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/executor/step/replace"
	"github.com/muster-dev/muster/internal/migrate/observe/preflight"
	"github.com/muster-dev/muster/internal/migrate/record/lock"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/tool/subprocess"
	"github.com/muster-dev/muster/internal/migrate/verdict"
)

// clusterFlags configure the migration of each cluster, which runs in its own muster reconcile process so that a
// failure affects no other cluster.
type clusterFlags struct {
	gates      cmdflags.Gates
	passed     pflag.FlagSet // handed to muster reconcile cluster as they are
	kops       string
	kubeconfig string
	contexts   map[string]string
	wait       bool
	verbose    bool
}

func (o *clusterFlags) addTo(cmd *cobra.Command) {
	const same = "as for muster reconcile cluster"
	o.gates.AddTo(cmd)
	o.passed.StringVar(&o.kops, "kops", "", "kops `binary` that applies the changes (default: $KOPS, then PATH)")
	o.passed.String("probe-image", "", same)
	o.passed.StringSlice("ignore-pod", nil, same)
	o.passed.StringArray("accept", nil, same)
	for _, name := range []string{"interval", "probe-interval", "max-api-outage", "join-timeout", "drain-timeout", "min-ready", "post-drain-delay"} {
		o.passed.Duration(name, 0, same)
	}
	f := cmd.Flags()
	f.AddFlagSet(&o.passed)
	f.StringVar(&o.kubeconfig, "kubeconfig", "", "`file` with a context for each cluster (default: $KUBECONFIG, else ~/.kube/config)")
	f.StringToStringVar(&o.contexts, "context", nil, "`CLUSTER=CONTEXT`, for a context that is not named after its cluster; may be repeated")
	f.BoolVar(&o.wait, "wait", false, "wait for approvals, pauses, locks and the maintenance window; follow a Job to its end (default: on a terminal)")
	f.BoolVarP(&o.verbose, "verbose", "v", false, "show the full output of each cluster's run")
}

func (o *clusterFlags) validate() (err error) {
	o.passed.VisitAll(func(f *pflag.Flag) {
		if d, noDuration := o.passed.GetDuration(f.Name); f.Changed && noDuration == nil && d <= 0 {
			err = console.Usagef("--%s %v; want a duration such as 90s or 15m", f.Name, d)
		}
	})
	patterns, _ := o.passed.GetStringSlice("ignore-pod") // addTo has defined it
	for _, pattern := range patterns {
		if bad := replace.CheckPodPattern(pattern); bad != nil {
			return console.Usagef("--ignore-pod: %w", bad)
		}
	}
	return err
}

// forwardedFlagArgs returns the flags that were set and are passed unchanged to each cluster's muster reconcile.
func (o *clusterFlags) forwardedFlagArgs() (args []string) {
	o.passed.VisitAll(func(f *pflag.Flag) {
		if !f.Changed {
			return
		}

		values := []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
		}
		if f.Value.Type() == "stringSlice" {
			values = []string{strings.Join(values, ",")}
		}

		for _, value := range values {
			args = append(args, "--"+f.Name+"="+value)
		}
	})
	return args
}

// kubeContext returns a cluster's context. It is never the kubeconfig's current one, which leads to one cluster at most.
func (o *clusterFlags) kubeContext(cluster string) string {
	return cmp.Or(o.contexts[cluster], cluster)
}

// export returns how to write a context with a cluster's name into the kubeconfig. find is the result of [clusterFlags.installedKops].
func (o *clusterFlags) export(m wave.Cluster, find func(version string) string) preflight.Export {
	t := (&statestore.Flags{Name: m.Name, State: m.State}).Shell()
	t.Kubeconfig = o.kubeconfig
	return verdict.ExportForGossip(t, m.Plan.KopsVersion(), find)
}

// installedKops returns a function that finds the binary of a version of kOps for a printed command.
func (o *clusterFlags) installedKops(ctx context.Context) func(version string) string {
	return verdict.NamedOrInstalledKops(ctx, kopsbin.Open, "", o.kops)
}

// missingPrerequisites returns the setup errors that would otherwise fail the clusters one after another.
func (o *clusterFlags) missingPrerequisites(ctx context.Context, stores map[string]store.Store, members []wave.Cluster) (all []error) {
	if len(members) == 0 {
		return nil
	}
	for _, m := range members {
		if _, err := o.gates.For(m.Name); err != nil {
			return []error{err}
		}
	}
	if members[0].Lab != "" {
		return nil
	}
	if _, err := kopsbin.Opener(kopsbin.Open).Find(ctx, o.kops, members[0].State, kops.MigrationRelease); err != nil {
		all = append(all, err)
	}
	contexts, err := kube.ReadContexts(o.kubeconfig)
	if err != nil {
		return append(all, err)
	}
	reached := make(map[string]string) // clusters by server
	find := o.installedKops(ctx)
	for _, m := range members {
		server := contexts.Servers[o.kubeContext(m.Name)]
		if server == "" {
			all = append(all, fmt.Errorf("the kubeconfig has no context %q; pass --context %s=CONTEXT, or %s", o.kubeContext(m.Name), m.Name, o.export(m, find).Advice()))
		} else if other := reached[server]; other != "" {
			all = append(all, fmt.Errorf("the contexts of %s and %s point to the same API server; each cluster needs its own context", other, m.Name))
		}
		reached[server] = m.Name
	}
	found := slices.DeleteFunc(slices.Clone(members), func(m wave.Cluster) bool { return contexts.Servers[o.kubeContext(m.Name)] == "" })
	return append(all, o.checkContexts(ctx, stores, found)...)
}

// reconcileArgs returns the command line that migrates a cluster with the plan on standard input.
func (o *clusterFlags) reconcileArgs(m wave.Cluster) []string {
	args := []string{"reconcile", "lab", "--dir=" + m.Lab}
	if m.Lab == "" {
		args = []string{"reconcile", "cluster", "--name=" + m.Name, "--state=" + m.State, "--kubeconfig=" + o.kubeconfig, "--context=" + o.kubeContext(m.Name)}
		args = append(args, o.forwardedFlagArgs()...)
	}
	args = append(args, "--plan="+console.Stdin, "--yes", fmt.Sprint("--wait=", o.wait))
	return append(args, o.gates.Args()...)
}

// cleanupTimeout is how long a cluster's run may clean up after an interrupt.
const cleanupTimeout = 8 * time.Minute

// nonFailureExitCodes are the exit codes of muster reconcile that do not mean that its cluster failed; -1 is a signal.
var nonFailureExitCodes = map[int]error{3: fleet.ErrWaits, 5: fleet.ErrLocked, 130: fleet.ErrKilled, -1: fleet.ErrKilled}

// migrateCluster runs muster reconcile for one cluster in a child process.
func (o *clusterFlags) migrateCluster(ctx context.Context, m wave.Cluster, progress progressLogger) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	planJSON, err := m.Plan.JSON()
	if err != nil {
		return err
	}
	var complaint string
	printed := &lineWriter{each: func(line string) {
		if text, ok := strings.CutPrefix(line, "muster: "); ok {
			complaint = text
		}
		if o.verbose || strings.HasPrefix(line, console.WarningPrefix) {
			progress.Note(m.Name + " | " + line)
		}
	}}
	cmd := exec.Command(self, o.reconcileArgs(m)...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(planJSON), printed, printed
	cmd.Env = append(os.Environ(), "KOPS_CLUSTER_NAME="+m.Name, "KOPS_STATE_STORE="+m.State)
	if o.kubeconfig != "" {
		cmd.Env = append(cmd.Env, "KUBECONFIG="+o.kubeconfig) // for kops and gates
	}
	err = subprocess.Run(ctx, cmd, cleanupTimeout)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exitError(exit.ExitCode(), cmp.Or(complaint, "muster reconcile: "+exit.Error()))
	}
	return err
}

// exitError returns what an exit code of muster reconcile and its error message mean for the fleet.
func exitError(code int, message string) error {
	if code == 1 && strings.Contains(message, lock.ErrLost.Error()) { // it has no exit code of its own
		return fmt.Errorf("%w: %s", fleet.ErrKilled, message)
	}
	return cmp.Or(nonFailureExitCodes[code], errors.New(message))
}

// lineWriter calls each with every complete line.
type lineWriter struct {
	each func(string)
	rest []byte
}

func (w *lineWriter) Write(p []byte) (int, error) {
	w.rest = append(w.rest, p...)
	for {
		line, rest, whole := bytes.Cut(w.rest, []byte("\n"))
		if !whole {
			return len(p), nil
		}
		w.each(string(line))
		w.rest = rest
	}
}
