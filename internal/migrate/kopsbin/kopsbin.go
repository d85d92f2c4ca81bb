// Package kopsbin finds the operator's kops binary and runs it.
//
// It does not know what a command does to a cluster. kops is started directly, never through a shell. Its output is
// bounded and redacted, and a failure is summarized in one line.
package kopsbin

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/subprocess"
)

// Kops is a kops binary of a known version.
type Kops struct {
	// Path is the path of the binary.
	Path string
	// Version is the version that it reports, such as 1.36.2.
	Version string
	// State is the state store's URL, passed as KOPS_STATE_STORE. Required.
	State string
	// Kubeconfig is passed as KUBECONFIG. `kops update cluster` reads the control plane's version through the context with the
	// cluster's name (v1.36.2:cmd/kops/update_cluster.go, checkControlPlaneRunningVersion). Default: that of the environment.
	Kubeconfig string
	// Start runs the binary until it exits, and writes its output to out. Required. [Find] sets it to use package
	// subprocess, so that on Linux kops does not outlive this process, although the cluster's lock does until it
	// expires.
	Start func(ctx context.Context, args []string, out io.Writer) error
}

// Find finds the binary: the given path, then $KOPS, then kops in PATH. Its
// version must be of the release that plans are made for. Errors say what to do.
func Find(ctx context.Context, given, state string) (*Kops, error) {
	release := kops.MigrationRelease
	path, from := given, "--kops"
	if path == "" {
		path, from = os.Getenv("KOPS"), "$KOPS"
	}
	if path == "" {
		path, from = "kops", "PATH"
	}
	found, err := exec.LookPath(path)
	switch {
	case err != nil && from == "PATH":
		return nil, fmt.Errorf("no kops in PATH; install kOps %s, or pass its path with --kops or $KOPS", release)
	case err != nil:
		return nil, fmt.Errorf("no kops at %s (%s); install kOps %s, or pass its path with --kops or $KOPS", path, from, release)
	}
	k, is, err := openKops(ctx, found, state)
	if err == nil && is != release {
		return nil, fmt.Errorf("%s is kOps %s, but the plan needs kOps %s; pass that binary with --kops", found, k.Version, release)
	}
	return k, err
}

// FindRelease finds the kops binary named by given, and fails unless it is of release. state is the state store's URL.
func FindRelease(ctx context.Context, given, state string, release kops.Release) (*Kops, error) {
	found, err := exec.LookPath(given)
	if err != nil {
		return nil, fmt.Errorf("no kops at %s; install kOps %s", given, release)
	}
	k, is, err := openKops(ctx, found, state)
	if err == nil && is != release {
		return nil, fmt.Errorf("%s is kOps %s; use a binary of kOps %s", found, k.Version, release)
	}
	return k, err
}

// FindForRollback finds the binary that a rollback restores with. Its version must render the original configuration:
// another may remove what running workers need before its templates turn out to be wrong.
func FindForRollback(ctx context.Context, given, state string, p plan.Problem, spec *cluster.Cluster, version string) (*Kops, error) {
	accepted, err := restoreReleases(p, spec, version)
	if err != nil {
		return nil, err
	}
	found, err := exec.LookPath(given)
	if err != nil {
		return nil, fmt.Errorf("no kops at %s; install kOps %s", given, joinReleasesWithOr(accepted))
	}
	k, is, err := openKops(ctx, found, state)
	if err == nil && !slices.Contains(accepted, is) {
		return nil, fmt.Errorf("%s is kOps %s, but restoring the original configuration needs kOps %s; pass that binary instead", found, k.Version, joinReleasesWithOr(accepted))
	}
	return k, err
}

// restoreReleases returns the kOps releases that render what a rollback restores: the one that had last updated the
// cluster when the plan was made or, for a plan to gossip, those that render gossip from the spec. Releases that render
// hybrid would start by removing the workers' IAM permissions.
func restoreReleases(p plan.Problem, spec *cluster.Cluster, version string) ([]kops.Release, error) {
	if p.To != cluster.Gossip {
		r, err := kops.ParseRelease(cmp.Or(version, kops.LastGossipOnlyRelease.String()))
		return []kops.Release{r}, err
	}
	gossiping := *spec
	gossiping.DNSType = cluster.DNSPrivate
	accepted := slices.DeleteFunc(kops.Releases(), func(r kops.Release) bool {
		return !r.Has(kops.Gossip) || gossiping.DNSMode(r) != cluster.Gossip
	})
	if len(accepted) == 0 {
		return nil, fmt.Errorf("no kOps release configures gossip for the spec of %s", spec.Name)
	}
	return accepted, nil
}

func joinReleasesWithOr(all []kops.Release) string {
	return strings.Join(lists.Map(all, kops.Release.String), " or ")
}

// openKops returns a runner for the kops binary at the path found and the state store state, and the binary's release.
func openKops(ctx context.Context, found, state string) (*Kops, kops.Release, error) {
	k := &Kops{Path: found, State: state}
	k.Start = func(ctx context.Context, args []string, out io.Writer) error {
		return k.runProcess(ctx, args, out, out)
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	var out bytes.Buffer
	if err := k.runProcess(ctx, []string{"version", "--short"}, &out, nil); err != nil {
		return nil, 0, fmt.Errorf("%s version: %w; is it kops?", found, err)
	}
	k.Version = strings.TrimPrefix(strings.TrimSpace(out.String()), "v")
	is, err := kops.ParseRelease(k.Version)
	if err != nil {
		return nil, 0, fmt.Errorf("%s version prints %.40q; is it kops?", found, k.Version)
	}
	return k, is, nil
}

// Command returns a command line as it is typed into a shell. A nil Kops, which a dry run may have, is called kops.
func (k *Kops) Command(args []string) string {
	line := "kops"
	if k != nil {
		line = humanize.Shell(k.Path)
	}
	for _, arg := range args {
		line += " " + humanize.Shell(arg)
	}
	return line
}

// Run runs kops and logs its output line by line, with secrets redacted. A failure is a [*RunError].
func (k *Kops) Run(ctx context.Context, args []string, logf func(string)) error {
	logf(k.Command(args) + "   (kOps " + k.Version + ")")
	running, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	var d diagnosis
	out := &lineWriter{logf: logf, onLine: func(line string) {
		if d.recordFailureCluesFromLine(line); d.denial != "" {
			giveUp(errDenied)
		}
	}}
	err := k.Start(running, args, out)
	out.flush()
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		err = fmt.Errorf("%w: %w", ctx.Err(), err)
	case running.Err() != nil:
		err = context.Cause(running)
	}
	return &RunError{Command: args[0], Err: err, Cause: d.cause(), Done: d.done, Output: out.kept.String()}
}

// interruptGrace is how long kops may take to exit after an interrupt. An update that
// is killed leaves tasks undone, which the next one completes.
const interruptGrace = 20 * time.Second

func (k *Kops) runProcess(ctx context.Context, args []string, out, errs io.Writer) error {
	cmd := exec.Command(k.Path, args...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "KOPS_STATE_STORE=") })
	cmd.Env = append(cmd.Env, "KOPS_STATE_STORE="+k.State)
	if k.Kubeconfig != "" {
		cmd.Env = append(cmd.Env, "KUBECONFIG="+k.Kubeconfig) // the last one counts
	}
	cmd.Stdout, cmd.Stderr = out, errs
	return subprocess.Run(ctx, cmd, interruptGrace)
}
