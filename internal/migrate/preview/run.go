// Package preview has a kops binary validate a cluster's spec, with `kops update cluster` without --yes, and sorts the
// changes that it lists by their cause.
//
// It changes nothing in the state store, the cloud or the kubeconfig. kOps's output has the contents of files, which
// may be secret, so a [Summary] contains only the names of resources and fields, and versions.
package preview

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/kopsbin"
)

const (
	// timeout bounds a preview. It takes seconds, unless AWS throttles it or kOps waits for a registry that it cannot reach: about
	// 10 s for the digest of each image.
	timeout = 15 * time.Minute
	// maxOutput bounds the output that is kept, in bytes.
	maxOutput = 32 << 20
	// maxStalls is the number of rounds without progress after which kops is stopped. It waits ten seconds after each, and would go
	// on for ten minutes (v1.36.2:upup/pkg/fi/executor.go, RunTasks).
	maxStalls = 3
)

// Request selects the spec to preview.
type Request struct {
	Store   store.Store
	Cluster string
	// Edits are applied to a temporary copy of the spec. Without any, kOps reads the state store itself.
	Edits Edits
	// Flags limit the update. Default: it is unlimited.
	Flags []string
	// Prune includes what --prune would delete.
	Prune bool
}

// Run runs kOps's preview and returns the resources that an update would change. If kOps rejects the spec, the error is
// a [*RefusedError]. Any other error means that the spec was not validated.
func Run(ctx context.Context, kops *kopsbin.Kops, r Request) ([]Resource, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	// Muster checks the version skew itself, and without that check kOps reads no kubeconfig.
	args := []string{"update", "cluster", "--name", r.Cluster, "--create-kube-config=false", "--ignore-kubelet-version-skew"}
	args = append(args, r.Flags...)
	if !r.Edits.isEmpty() {
		dir, err := os.MkdirTemp("", "muster-preview-")
		if err != nil {
			return nil, fmt.Errorf("copy the spec: %w", err)
		}
		defer os.RemoveAll(dir)
		if err := writeRegistry(ctx, dir, r, kops.State); err != nil {
			return nil, fmt.Errorf("copy the spec: %w", err)
		}
		args = append(args, "--state", "file://"+dir)
	}
	output, err := runKops(ctx, kops, args)
	if err != nil {
		return nil, err
	}
	all, err := Parse(output)
	return slices.DeleteFunc(all, func(resource Resource) bool { return resource.Action == Prune && !r.Prune }), err
}

// runKops returns the output of a kops that succeeds.
func runKops(ctx context.Context, kops *kopsbin.Kops, args []string) (string, error) {
	running, stop := context.WithCancel(ctx)
	defer stop()
	out := &recorder{stalled: stop}
	recorded := *kops
	recorded.Start = func(ctx context.Context, args []string, w io.Writer) error {
		return kops.Start(ctx, args, io.MultiWriter(w, out))
	}
	err := recorded.Run(running, args, func(string) {})
	switch {
	case err == nil && out.truncated:
		return "", fmt.Errorf("kops printed more than %d MiB", maxOutput>>20)
	case err == nil:
		return out.text.String(), nil
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return "", errors.New(strings.TrimSuffix("kops did not finish in time: "+failureReason(out.text.String()), ": "))
	case ctx.Err() != nil:
		return "", ctx.Err()
	}
	return "", classifyFailure(out.text.String(), errors.Unwrap(err))
}

// stallLine is what kOps prints after a round in which every task has failed.
var stallLine = regexp.MustCompile(`No progress made, sleeping before retrying|Continuing to run \d+ task`)

// recorder keeps the output of kops, and calls stalled once kops only repeats tasks that fail.
type recorder struct {
	stalled   func()
	text      bytes.Buffer
	truncated bool
	stalls    int
}

// Write records kops's output up to a size limit, and calls stalled once kops has repeatedly reported no progress.
func (r *recorder) Write(p []byte) (int, error) {
	if r.stalls += len(stallLine.FindAll(p, -1)); r.stalls >= maxStalls {
		r.stalled()
	}
	if r.truncated = r.truncated || r.text.Len()+len(p) > maxOutput; !r.truncated {
		r.text.Write(p)
	}
	return len(p), nil
}
