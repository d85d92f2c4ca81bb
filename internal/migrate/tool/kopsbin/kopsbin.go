// Package kopsbin finds the operator's kops binary and runs it.
//
// kops is started directly, never through a shell. Every update gets the lifecycle overrides that protect the cluster's keys, secrets and
// etcd volumes, whatever its caller passes. The output is bounded and redacted, and a failure is summarized in one line.
package kopsbin

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/tool/subprocess"
	"github.com/muster-dev/muster/internal/shell"
)

// Kops is a kops binary of a known version.
type Kops struct {
	// Path is the path of the binary.
	Path string
	// Version is the version that it reports, with its patch and without a leading v.
	Version string
	// State is the state store's URL, passed as KOPS_STATE_STORE. Required.
	State string
	// Kubeconfig is passed as KUBECONFIG. `kops update cluster` reads the control plane's version through the context with the
	// cluster's name (v1.36.2:cmd/kops/update_cluster.go, checkControlPlaneRunningVersion). Default: that of the environment.
	Kubeconfig string
	// Unprotected are the types of etcd's volumes that an update may write. Default none.
	Unprotected []string
	// Start runs the binary until it exits, and writes its output to out. Required. [Opener.Find] sets it to use package
	// subprocess, so that on Linux kops does not outlive this process, although the cluster's lock does until it
	// expires.
	Start func(ctx context.Context, args []string, out io.Writer) error
}

// Command returns the command line that [Kops.Run] runs, as it is typed into a shell. A nil Kops, which a dry run may have, is called kops.
func (k *Kops) Command(args []string) shell.Line {
	if k == nil {
		k = &Kops{Path: "kops"}
	}
	return shell.Command("%s %s", k.Path, kops.ProtectArgs(args, k.Unprotected...))
}

// LogPrefix begins each logged line that is output of kops, and not Muster's own.
const LogPrefix = "kops | "

// Run runs kops and logs its output line by line, after [LogPrefix] and with secrets redacted. A failure is a [*RunError].
func (k *Kops) Run(ctx context.Context, args []string, logf func(string)) error {
	return k.run(ctx, args, logf, func(string) {})
}

// run is [Kops.Run], and also passes every line to watch, including those beyond the bounds of the log.
func (k *Kops) run(ctx context.Context, args []string, logf, watch func(line string)) error {
	logf(fmt.Sprintf("%s   (kOps %s)", k.Command(args), k.Version))
	running, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	var d diagnosis
	out := &lineWriter{logf: func(line string) { logf(LogPrefix + line) }, onLine: func(line string) {
		watch(line)
		if d.recordFailureCluesFromLine(line); d.hopeless != nil {
			giveUp(d.hopeless)
		}
	}}
	err := k.Start(running, kops.ProtectArgs(args, k.Unprotected...), out)
	out.flush()
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		err = fmt.Errorf("%w: %w", ctx.Err(), err)
	case running.Err() != nil:
		err = context.Cause(running)
	}
	return Classify(&RunError{Command: args[0], Err: err, Cause: d.cause(), Done: d.done, Output: out.kept.String()})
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
