package kopsbin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/tool/retry"
)

// The lines are those of kOps 1.36.2, which test/cluster has fail in the same ways.
func TestKopsFailureIsReportedInOneLine(t *testing.T) {
	const (
		denial = "UnauthorizedOperation: You are not authorized to perform this operation"
		denied = `W1218 17:39:36.163276    1821 executor.go:141] error running task "LaunchTemplate/nodes" (9m59s remaining to succeed): ` +
			"operation error EC2: CreateLaunchTemplateVersion, https response error StatusCode: 403, RequestID: 1, api error " + denial + "\n"
		gaveUp = "Error: error running tasks: deadline exceeded executing task LaunchTemplate/nodes. Example error: no luck\n"
		rest   = "; 94 of 110 tasks are done, and a resumed run does the rest"
	)
	done := func(n int) string {
		return fmt.Sprintf("I1218 17:39:36.163321    1821 executor.go:113] Tasks: %d done / 110 total; 1 can run\n", n)
	}
	const missing = `W0108 19:00:00.000000    1 executor.go:141] error running task "Keypair/kubernetes-ca" (9m59s remaining to succeed): ` +
		"lifecycle set to ExistsAndValidates, but object was not found\n"
	for _, tt := range []struct{ name, output, want string }{
		{"a permission that stays away is not waited for", strings.Repeat(done(94)+denied, 60) + gaveUp,
			"interrupted, because a permission is missing: LaunchTemplate/nodes: " + denial + rest},
		{"nor is a key that stays away", strings.Repeat(done(94)+missing, 60) + gaveUp,
			"interrupted, because kOps does not find an object as it should be, and may not write it: Keypair/kubernetes-ca: object was not found" + rest},
		{"it goes on while other tasks do", done(43) + denied + done(66) + denied + done(91) + denied + done(94) + denied + gaveUp, "exit status 1: no luck" + rest},
		{"the cause comes after more than is kept", strings.Repeat(done(94), maxKept/len(done(94))+2) + gaveUp, "exit status 1: no luck" + rest},
		{"a panic without its stack", "panic: Error parsing version\n\ngoroutine 1 [running]:\n", "exit status 1: it panicked: Error parsing version"},
		{"without a word", "", "exit status 1"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			k := Kops{Start: func(ctx context.Context, _ []string, out io.Writer) error {
				for line := range strings.Lines(tt.output) {
					if io.WriteString(out, line); ctx.Err() != nil {
						return errors.New("signal: interrupt")
					}
				}
				return errors.New("exit status 1")
			}}
			err := k.Run(t.Context(), []string{"update"}, func(string) {})
			if want := "kops update: " + tt.want; err == nil || err.Error() != want {
				t.Errorf("got  %v\nwant %s", err, want)
			}
		})
	}
}

func TestOnlyAFailureOfTheNetworkBeforeTheFirstTaskIsRepeated(t *testing.T) {
	// This is the end of what kOps 1.36.2 prints without a network.
	const noNetwork = `request send failed, Get "http://127.0.0.1:9/b/a.k8s.local/config?x-id=GetObject": dial tcp 127.0.0.1:9: connect: network is unreachable`
	for failure, want := range map[RunError]bool{{Cause: noNetwork}: true, {Cause: noNetwork, Done: "94 of 110"}: false, {Cause: "AccessDenied"}: false} {
		if got := retry.IsUnanswered(Classify(&failure)); got != want {
			t.Errorf("%+v: got %t", failure, got)
		}
	}
}

func TestAKopsWhoseSessionHasJustExpiredIsRepeated(t *testing.T) {
	failure := &RunError{Cause: "operation error S3: GetObject, https response error StatusCode: 400, api error ExpiredToken: The provided token has expired."}
	if !retry.IsUnanswered(Classify(failure)) {
		t.Error("it is not")
	}
}
