package kopsbin

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/timing"
)

// Every kops update cluster looks up the digest of each image again. If a look-up fails, even with 429, kOps logs a warning and goes on
// with the image's tag alone (v1.36.2:pkg/assets/builder.go:288). The pause image is in every node's configuration, so one such
// failure would make all nodes outdated.
var failedLookup = regexp.MustCompile(`^failed to digest image "([^"\s]+)`)

const (
	// maxLookupAttempts bounds the runs of one command. A look-up counts as impossible once the same ones have failed in
	// sameFailures runs in a row.
	maxLookupAttempts, sameFailures = 5, 3
	// lookupBackoff is the pause before the second run, and doubles. ECR Public allows one anonymous request a second.
	lookupBackoff = 2 * time.Second
)

// DigestError reports images whose digests kOps has failed to look up, again and again.
type DigestError struct{ Images []string }

func (e *DigestError) Error() string {
	return fmt.Sprintf("kOps could not look up the digest of %s in several attempts; check that this machine reaches the registry", strings.Join(e.Images, ", "))
}

// AnyImage is the mayLackDigest of [Kops.RunUpdate] that never repeats a command.
func AnyImage(string) bool { return true }

// RunUpdate runs kops update cluster, and repeats it while it fails to look up the digest of an image for which mayLackDigest is false.
// It returns the images that are left without one.
//
// With --yes, such a failure is a [*DigestError] if it lasts, and kops is interrupted if it has not begun to change anything.
func (k *Kops) RunUpdate(ctx context.Context, args []string, mayLackDigest func(image string) bool, logf func(string)) (undigested []string, _ error) {
	undigested, err := k.runWatchingLookups(ctx, args, mayLackDigest, logf)
	if err != nil {
		return undigested, err
	}
	return k.RepeatUpdate(ctx, args, undigested, mayLackDigest, logf)
}

// RepeatUpdate is the rest of [Kops.RunUpdate], after a first run that has left some images without a digest.
func (k *Kops) RepeatUpdate(ctx context.Context, args, undigested []string, mayLackDigest func(image string) bool, logf func(string)) (_ []string, err error) {
	var previous []string
	for attempt, repeated := 1, 0; err == nil; attempt++ {
		unexpected := slices.DeleteFunc(slices.Clone(undigested), mayLackDigest)
		if len(unexpected) == 0 {
			break
		}
		if !slices.Equal(unexpected, previous) {
			previous, repeated = unexpected, 0
		}
		switch repeated++; {
		case repeated == sameFailures && !applies(args):
			return undigested, nil
		case attempt == maxLookupAttempts:
			return nil, &DigestError{unexpected}
		}
		logf("running kOps again, because it could not look up the digest of " + strings.Join(unexpected, ", "))
		if timing.Sleep(ctx, lookupBackoff<<(attempt-1)) != nil {
			return nil, context.Cause(ctx)
		}
		undigested, err = k.runWatchingLookups(ctx, args, mayLackDigest, logf)
	}
	return undigested, err
}

func applies(args []string) bool { return slices.Contains(args, "--yes") }

// runWatchingLookups runs kops once, and returns the images whose look-up has failed, sorted. If kops applies an update, and that of
// an image which needs its digest fails before the first task, kops is interrupted, which is no error.
func (k *Kops) runWatchingLookups(ctx context.Context, args []string, mayLackDigest func(image string) bool, logf func(string)) (undigested []string, _ error) {
	running, interrupt := context.WithCancel(ctx)
	defer interrupt()
	tasksBegan := false
	err := k.run(running, args, logf, func(line string) {
		line = klogHeader.ReplaceAllString(line, "")
		tasksBegan = tasksBegan || tasksDone.MatchString(line)
		if m := failedLookup.FindStringSubmatch(line); m != nil {
			if undigested = lists.Union(undigested, m[1:]); !tasksBegan && applies(args) && !mayLackDigest(m[1]) {
				interrupt()
			}
		}
	})
	if running.Err() != nil && ctx.Err() == nil {
		err = nil
	}
	slices.Sort(undigested)
	return undigested, err
}
