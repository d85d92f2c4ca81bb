package awslogin

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/shell"
)

// An Error is a failure to get credentials. It wraps [cloud.ErrNoCredentials] if that lasts until somebody acts. Otherwise it wraps the
// network's error, or [cloud.ErrTransient]. It does not wrap the SDK's error, which may contain credentials.
type Error struct {
	// What says which credentials are missing, and the SDK's cause.
	What string
	// Next says what to do.
	Next string
	// Command logs in. It is zero if there is no such command, or if it is not known.
	Command shell.Line
	// CanLogIn means that this process gets credentials again once the operator has logged in.
	CanLogIn bool

	kind error
}

// Error returns "what; what to do" on one line.
func (e *Error) Error() string { return e.What + "; " + e.Next }

// Unwrap returns the kind.
func (e *Error) Unwrap() error { return e.kind }

// IsRefusal reports whether the failure lasts until somebody acts. It is false for nil.
func (e *Error) IsRefusal() bool { return e != nil && errors.Is(e.kind, cloud.ErrNoCredentials) }

// RetryableError tells the SDK's retryer whether to repeat the call that needs the credentials.
func (e *Error) RetryableError() bool { return !e.IsRefusal() }

const noCredentials = "no AWS credentials"

// explain turns the error of a renewal into an [Error]. workedBefore says whether the source has ever given credentials.
func (s source) explain(err error, workedBefore bool) *Error {
	if ofLogin, ok := errors.AsType[*Error](err); ok { // with which a role was to be assumed
		return ofLogin
	}

	e := &Error{What: noCredentials + " " + s.describe() + " (" + causeOf(err) + ")"}
	nothingIsConfigured := s.kind == fromInstance && !workedBefore // so this machine may be no instance at all
	if e.kind = transientKind(err); e.kind != nil && !nothingIsConfigured {
		e.Next = "check the network and the proxy, and try again"
		return e
	}

	e.kind, e.Next, e.Command, e.CanLogIn = cloud.ErrNoCredentials, s.advice(), s.command(), s.isLogin()
	return e
}

// explainExpiry returns the error for credentials that AWS calls expired even after a renewal, which has thus brought the same ones.
func (s source) explainExpiry(code string) *Error {
	return &Error{
		What: noCredentials + " " + s.describe() + " (" + code + ": the session has expired)",
		Next: s.advice(), Command: s.command(), kind: cloud.ErrNoCredentials,
	}
}

func (s source) describe() string {
	switch s.kind {
	case fromInstance:
		return "in the environment, a profile or the instance metadata"
	case fromEnvironment:
		return "from the environment"
	case fromWebIdentity:
		return "for the web identity"
	case fromContainer:
		return "for this container"
	case fromRole:
		return "for the role of " + RoleVariable
	}
	return "for profile " + humanize.Short(s.profile)
}

// transientKind returns the kind of an error that may pass by itself, and nil for any other.
func transientKind(err error) error {
	if network, ok := errors.AsType[*url.Error](err); ok {
		return network
	}

	isBusy := retry.IsErrorThrottles(retry.DefaultThrottles).IsErrorThrottle(err).Bool()
	if response, ok := errors.AsType[*smithyhttp.ResponseError](err); ok {
		isBusy = isBusy || response.HTTPStatusCode() >= http.StatusInternalServerError || response.HTTPStatusCode() == http.StatusTooManyRequests
	}
	if isBusy || errors.Is(err, context.DeadlineExceeded) {
		return cloud.ErrTransient
	}
	return nil
}

// sdkWrappers matches what the SDK puts before a cause.
var sdkWrappers = regexp.MustCompile(`failed to refresh cached credentials, |process provider error: |operation error [^:]+: \w+, `)

// causeOf returns the SDK's cause in a few words.
func causeOf(err error) string {
	// The SDK quotes all that a credential_process has printed (credentials/processcreds/provider.go, Retrieve).
	if strings.Contains(err.Error(), "parse failed of process output") {
		return "the output of credential_process is not the JSON that AWS specifies"
	}

	if network, ok := errors.AsType[*url.Error](err); ok {
		host := "the server"
		if u, err := url.Parse(network.URL); err == nil { // whose query may have a token
			host = u.Host
		}
		return humanize.Line(host + ": " + network.Err.Error())
	}

	if api, ok := errors.AsType[smithy.APIError](err); ok {
		return humanize.Line(strings.TrimSuffix(api.ErrorCode()+": "+api.ErrorMessage(), ": "))
	}
	return humanize.Line(sdkWrappers.ReplaceAllString(err.Error(), ""))
}

// lackOfCredentials matches an [Error], and what other programs print when they cannot get credentials: the SDK in kOps, Terraform's AWS
// provider, and client-go for a kubeconfig's exec plugin.
var lackOfCredentials = regexp.MustCompile(noCredentials +
	`|get credentials: |failed to refresh cached credentials|ExpiredToken|RequestExpired|No valid credential sources|getting credentials: exec`)

// IsBlamedBy reports whether a message, which may be another program's, says that credentials were missing or had expired.
func IsBlamedBy(message string) bool { return lackOfCredentials.MatchString(message) }
