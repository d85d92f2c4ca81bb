// Package retry decides which failures a run tries again.
//
// A call that got no answer is repeated, since the network of the operator's machine may be away for a moment. An answer that cannot
// change until somebody acts, such as a denial or a damaged file, is never repeated. After any other error, only reads are.
package retry

import (
	"context"
	"errors"
	"net"
	"net/url"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/timing"
)

const (
	// Patience is how long a call is repeated after its first failure.
	Patience = 40 * time.Second
	// Interval is the pause between two attempts.
	Interval = 5 * time.Second
	// minAttempts is for calls that take longer than Patience to fail.
	minAttempts = 4
)

type (
	permanentError  struct{ error }
	unansweredError struct{ error }
)

func (e permanentError) Unwrap() error  { return e.error }
func (e unansweredError) Unwrap() error { return e.error }

// Permanent marks an error that no repetition helps. It returns nil for nil.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return permanentError{err}
}

// Unanswered marks the error of another program whose request got no answer.
func Unanswered(err error) error { return unansweredError{err} }

// IsDenied reports whether credentials lack a permission, or have expired. The API server's 401 does not count, since a credential
// plugin then gets a new token.
func IsDenied(err error) bool {
	return apierrors.IsForbidden(err) || errors.Is(err, cloud.ErrDenied) || errors.Is(err, cloud.ErrNoCredentials) || errors.Is(err, store.ErrDenied)
}

// IsPermanent reports whether a call would fail again until somebody acts.
func IsPermanent(err error) bool { return IsDenied(err) || errors.As(err, new(permanentError)) }

// IsUnanswered reports whether a call got no answer. The errors of a cloud do not count: its client has retried until its deadline.
func IsUnanswered(err error) bool {
	if IsPermanent(err) || errors.Is(err, cloud.ErrTransient) {
		return false
	}
	return errors.Is(err, store.ErrTransient) || errors.As(err, new(unansweredError)) ||
		errors.As(err, new(*url.Error)) || errors.As(err, new(*net.OpError)) || errors.As(err, new(*net.DNSError))
}

// Call repeats an idempotent call for as long as it gets no answer, within [Patience].
func Call(ctx context.Context, call func() error) error {
	return repeat(ctx, Patience, IsUnanswered, call)
}

// Read repeats a read until it succeeds or fails permanently, for [Patience] or for a longer time.
func Read(ctx context.Context, longer time.Duration, read func() error) error {
	return repeat(ctx, max(Patience, longer), func(err error) bool { return !IsPermanent(err) }, read)
}

func repeat(ctx context.Context, patience time.Duration, mayPass func(error) bool, call func() error) error {
	var notice Notice
	err, failed := call(), time.Now()
	for attempts := 1; err != nil && ctx.Err() == nil && mayPass(err); attempts++ {
		if attempts >= minAttempts && time.Since(failed) >= patience {
			return Permanent(err) // so that no caller repeats all of these attempts
		}
		notice.Report(ctx, err)
		if timing.Sleep(ctx, Interval) != nil {
			return err
		}
		err = call()
	}
	return err
}

type logKey struct{}

// WithLog returns a context in which retries are reported to log, from any goroutine.
func WithLog(ctx context.Context, log func(line string)) context.Context {
	return context.WithValue(ctx, logKey{}, log)
}

// A Notice reports that one call is repeated. The zero value is ready to use.
type Notice struct{ reported bool }

// Report logs the cause of the first retry, and nothing for later ones.
func (n *Notice) Report(ctx context.Context, cause error) {
	if log, ok := ctx.Value(logKey{}).(func(string)); ok && !n.reported {
		log("retrying after an error: " + humanize.Line(cause.Error()))
	}
	n.reported = true
}
