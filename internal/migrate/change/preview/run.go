// Package preview has a kops binary validate a cluster's spec, with `kops update cluster` without --yes, and sorts the
// changes that it lists by their cause. It also runs `kops edit` on a copy of the spec, for the trial of a fix.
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
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/draft"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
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
	// Store may be a draft.
	Store   store.Store
	Cluster string
	// Edits are applied to a temporary copy of the spec. Without any, and without a draft, kOps reads the state store itself.
	Edits Edits
	// Update is the update to preview. Default: it is unlimited.
	Update plan.Update
	// MayLackDigest reports whether a failed look-up of an image's digest is no reason to repeat the preview. Default: it is never repeated.
	MayLackDigest func(image string) bool

	// undigested is set if the preview has run once, and has left an image without the digest that it needs.
	undigested []string
}

// Run runs kOps's preview. If kOps rejects the spec, the error is a [*RefusedError]. Any
// other error means that the spec was not validated.
func Run(ctx context.Context, kops *kopsbin.Kops, r Request) (result Result, _ error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	// Muster checks the version skew itself, and without that check kOps reads no kubeconfig.
	args := []string{"update", "cluster", "--name", r.Cluster, "--create-kube-config=false", "--ignore-kubelet-version-skew"}
	args = append(args, r.Update.Flags()...)
	if !r.Edits.isEmpty() || len(draft.Pending(r.Store)) > 0 {
		dir, err := copySpecs(ctx, r, kops.State)
		if err != nil {
			return result, err
		}
		defer os.RemoveAll(dir)
		args = append(args, "--state", "file://"+dir)
	}

	if r.MayLackDigest == nil {
		r.MayLackDigest = kopsbin.AnyImage
	}

	output, undigested, err := runKops(ctx, kops, args, r)
	if err != nil {
		return result, err
	}

	result, err = Parse(output)
	if err != nil {
		return result, err
	}

	result.Undigested = undigested
	return result, readFiles(ctx, r.Store, r.Cluster, result.Resources)
}

// runKops returns the output of a kops that succeeds.
func runKops(ctx context.Context, kops *kopsbin.Kops, args []string, r Request) (output string, undigested []string, err error) {
	running, stop := context.WithCancel(ctx)
	defer stop()

	out := new(recorder)
	recorded := *kops
	recorded.Start = func(ctx context.Context, args []string, w io.Writer) error {
		out = &recorder{stalled: stop}
		return kops.Start(ctx, args, io.MultiWriter(w, out))
	}

	if r.undigested == nil {
		undigested, err = recorded.RunUpdate(running, args, r.MayLackDigest, func(string) {})
	} else {
		undigested, err = recorded.RepeatUpdate(running, args, r.undigested, r.MayLackDigest, func(string) {})
	}

	failed, ran := errors.AsType[*kopsbin.RunError](err)
	switch {
	case err == nil && out.truncated:
		err = fmt.Errorf("kops printed more than %d MiB", maxOutput>>20)
	case err == nil:
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		err = errors.New(strings.TrimSuffix("kops did not finish in time: "+failureReason(out.text.String()), ": "))
	case ctx.Err() != nil:
		err = ctx.Err()
	case ran:
		err = kopsbin.Classify(classifyFailure(out.text.String(), failed.Err))
	}

	return out.text.String(), undigested, err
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

// Write records kops's output up to a size limit, and calls stalled once kops has repeatedly reported no progress, or has
// reported it after errors that no retry resolves.
func (r *recorder) Write(p []byte) (int, error) {
	if r.text.Len()+len(p) > maxOutput {
		r.truncated = true
	}
	if !r.truncated {
		r.text.Write(p)
	}

	stalls := len(stallLine.FindAll(p, -1))
	r.stalls += stalls
	isRefused := stalls > 0 && hasOnlyRefusals(r.text.String())
	if isRefused || r.stalls >= maxStalls {
		r.stalled()
	}

	return len(p), nil
}
