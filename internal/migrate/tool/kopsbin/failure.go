package kopsbin

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/muster-dev/muster/internal/migrate/tool/retry"
)

// RunError is a failed run of kops.
type RunError struct {
	Command string // such as update
	Err     error  // how the process ended
	Cause   string // kops's error in one line; empty if it printed nothing
	Done    string // completed tasks, such as "94 of 110"; empty if it started none
	Output  string // its output, up to maxKept bytes, with secrets redacted
}

func (e *RunError) Error() string {
	text := fmt.Sprintf("kops %s: %v", e.Command, e.Err)
	if e.Cause != "" {
		text += ": " + e.Cause
	}
	if e.Done != "" {
		text += "; " + e.Done + " tasks are done, and a resumed run does the rest"
	}
	return text
}

func (e *RunError) Unwrap() error { return e.Err }

var (
	errDenied    = errors.New("interrupted, because a permission is missing")
	errProtected = errors.New("interrupted, because kOps does not find an object as it should be, and may not write it")
)

// maxDenials is how often a task may be denied, by the cloud or by a lifecycle override, while no other task completes. kOps retries every ten seconds for ten
// minutes. Half a minute lets a new permission propagate, and a run that ends too soon can be repeated.
const maxDenials = 4

// What kOps logs (v1.36.2, upup/pkg/fi/executor.go:113,141), and AWS's error codes for a denied request.
var (
	klogHeader = regexp.MustCompile(`^[IWEF]\d{4} \d\d:\d\d:\d\d\.\d+ +\d+ [^]]+\] `)
	tasksDone  = regexp.MustCompile(`^Tasks: (\d+) done / (\d+) total`)
	taskDenied = regexp.MustCompile(`^error running task "([^"]+)" .* api error ((?:UnauthorizedOperation|AccessDenied).*)`)
	// taskProtected is the error of a task that its lifecycle keeps from writing (upup/pkg/fi/context.go, Render).
	taskProtected = regexp.MustCompile(`^error running task "([^"]+)" .*: lifecycle set to ExistsAndValidates, but (.*)`)
)

// diagnosis collects from kops's output why it fails.
type diagnosis struct {
	done     string         // see [RunError]
	denials  map[string]int // by task, since done changed
	denial   string         // of a task that has had maxDenials
	hopeless error          // why that is a reason to interrupt kops
	fatal    string         // its panic, or the error that it ended with
	last     string
}

func (d *diagnosis) recordFailureCluesFromLine(line string) {
	line = klogHeader.ReplaceAllString(line, "")
	d.last = cmp.Or(line, d.last)
	if text, ok := strings.CutPrefix(line, "panic: "); ok {
		d.fatal = cmp.Or(d.fatal, "it panicked: "+text)
	}
	if text, ok := strings.CutPrefix(line, "Error: "); ok {
		_, example, _ := strings.Cut(text, "Example error: ") // a failed task's error, which is the most specific
		d.fatal = cmp.Or(d.fatal, example, text)
	}
	if m := tasksDone.FindStringSubmatch(line); m != nil {
		if done := m[1] + " of " + m[2]; done != d.done {
			d.done, d.denials = done, make(map[string]int)
		}
	}
	if m := taskDenied.FindStringSubmatch(line); m != nil {
		d.countDenial(m[1], m[2], errDenied)
	}
	if m := taskProtected.FindStringSubmatch(line); m != nil {
		d.countDenial(m[1], m[2], errProtected)
	}
}

func (d *diagnosis) countDenial(task, reason string, kind error) {
	if d.done == "" {
		return
	}
	if d.denials[task]++; d.denials[task] == maxDenials {
		d.denial, d.hopeless = task+": "+reason, kind
	}
}

// cause returns why kops failed, in one line.
func (d *diagnosis) cause() string { return cmp.Or(d.denial, d.fatal, d.last) }

// networkFailure matches the errors of Go's package net for a request that got no answer.
var networkFailure = regexp.MustCompile(`\b(dial|read|write) (tcp|udp)\b|TLS handshake timeout`)

// expiredToken matches AWS's refusal of a session that has just expired. kOps renews credentials only once they have expired by this
// machine's clock, whereas the next kops begins with new ones.
var expiredToken = regexp.MustCompile(`api error (ExpiredToken|RequestExpired)`)

// Classify marks an error of kops as [retry.Unanswered] if its text says that the network has failed, or that its credentials have
// expired. It leaves out the failure of a task, which kops has retried for ten minutes.
func Classify(err error) error {
	failed, _ := errors.AsType[*RunError](err)
	hasRetried := failed != nil && failed.Done != ""
	mayPass := networkFailure.MatchString(err.Error()) || expiredToken.MatchString(err.Error())
	if mayPass && !hasRetried {
		return retry.Unanswered(err)
	}
	return err
}
