package aws

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws/retry"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/smithy-go"

	"github.com/muster-dev/muster/internal/cluster/awslogin"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
)

// deniedCodes are AWS's error codes for missing, wrong, expired or insufficient credentials, with a hint unless the code is
// clear.
var deniedCodes = map[string]string{
	"AccessDenied":                "",
	"AccessDeniedException":       "",
	"UnauthorizedOperation":       "",
	"UnauthorizedAccess":          "",
	"OptInRequired":               "",
	"MissingAuthenticationToken":  "",
	"IncompleteSignature":         "",
	"AuthFailure":                 "check the access key and the machine's clock",
	"SignatureDoesNotMatch":       "check the secret key and the machine's clock",
	"RequestExpired":              "the session has expired; log in again, or check the machine's clock", // EC2's code for both
	"InvalidSignatureException":   "check the secret key and the machine's clock",
	"ExpiredToken":                "the session has expired; log in again",
	"ExpiredTokenException":       "the session has expired; log in again",
	"TokenRefreshRequired":        "the session has expired; log in again",
	"UnrecognizedClientException": "AWS does not know the access key",
	"InvalidClientTokenId":        "AWS does not know the access key",
	"InvalidAccessKeyId":          "AWS does not know the access key",
}

// busyCodes are Auto Scaling's error codes while another change of a group is under way (its API reference, errors of
// UpdateAutoScalingGroup). The SDK does not retry them.
var busyCodes = map[string]struct{}{"ScalingActivityInProgress": {}, "ResourceContention": {}}

// isNotFound reports whether an error means that a resource does not exist. Auto Scaling has no code for that, so kOps
// too relies on its ValidationError (v1.36.2, upup/pkg/fi/cloudup/awstasks/warmpool.go:86). A classic load balancer
// returns InvalidInstance for an instance that is not registered (API reference, DeregisterInstancesFromLoadBalancer).
func isNotFound(code, message string) bool {
	switch code {
	case "NoSuchEntity", "InvalidInstance":
		return true
	case "ValidationError":
		return strings.Contains(message, "not found") || strings.Contains(message, "is not part of Auto Scaling group")
	}
	return strings.HasSuffix(code, "NotFound") || strings.HasSuffix(code, "NotFoundException")
}

// A responseError is an error with which AWS has answered a call.
type responseError struct {
	error
	refusal
}

func (e *responseError) Unwrap() error { return e.error }

// classifyError turns the SDK's error into one line with its kind. last is the error of the last attempt, or nil; it is more
// useful than that of the deadline.
func classifyError(a action, err, last error) error {
	var (
		api      smithy.APIError
		response *awshttp.ResponseError
		dns      *net.DNSError
		login    *awslogin.Error
	)
	switch {
	case errors.Is(err, context.Canceled):
		return fmt.Errorf("%s: interrupted: %w", a, context.Canceled)
	case errors.As(err, &login) && login.IsRefusal():
		return login
	case errors.As(err, &login):
		return fmt.Errorf("%s: %s: %w", a, login.What, cloud.ErrTransient)
	case errors.Is(err, context.DeadlineExceeded) && last != nil:
		return fmt.Errorf("%w within the deadline", classifyError(a, last, nil))
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%s: %w within the deadline", a, cloud.ErrTransient)
	case errors.As(err, &api):
		return &responseError{classifyAPIError(a, api, err), refusal{api.ErrorCode(), oneLine(api.ErrorMessage())}}
	case isUntrustedCertificate(err):
		return fmt.Errorf("%s: %s; set AWS_CA_BUNDLE if a proxy terminates TLS: %w", a, rootCause(err), cloud.ErrUsage)
	case errors.As(err, &dns) && dns.IsNotFound: // which a machine without a network may say, too
		return fmt.Errorf("%s: %w; is the region right? %w", a, dns, cloud.ErrUsage)
	case errors.As(err, &response) && response.HTTPStatusCode() != 0:
		if s := response.HTTPStatusCode(); s == http.StatusForbidden || s == http.StatusUnauthorized {
			return fmt.Errorf("%s: %s: %w", a, http.StatusText(s), cloud.ErrDenied)
		}
		return fmt.Errorf("%s: status %d: %w", a, response.HTTPStatusCode(), cloud.ErrTransient)
	}
	return fmt.Errorf("%s: %s: %w", a, rootCause(err), cloud.ErrTransient)
}

// classifyAPIError turns an error response into one line with its kind.
func classifyAPIError(a action, api smithy.APIError, err error) error {
	message, status := oneLine(api.ErrorMessage()), 0
	if response, ok := errors.AsType[*awshttp.ResponseError](err); ok {
		status = response.HTTPStatusCode()
	}
	code := api.ErrorCode()
	hint, isDenied := deniedCodes[code]
	switch {
	case isDenied:
		return fmt.Errorf("%s: %s (%d): %s: %w", a, code, status, cmp.Or(hint, message), cloud.ErrDenied)
	case isThrottle(code):
		return fmt.Errorf("%s: throttled (%s): %w", a, code, cloud.ErrTransient)
	case isNotFound(code, message):
		return fmt.Errorf("%s: %s: %w", a, message, cloud.ErrNotFound)
	}
	if _, is := busyCodes[code]; is {
		return fmt.Errorf("%s: another change of the Auto Scaling group is in progress (%s): %w", a, code, cloud.ErrTransient)
	}
	switch {
	case status >= http.StatusInternalServerError, status == http.StatusTooManyRequests:
		return fmt.Errorf("%s: status %d (%s): %w", a, status, code, cloud.ErrTransient)
	case status == http.StatusForbidden, status == http.StatusUnauthorized:
		return fmt.Errorf("%s: %s (%d): %s: %w", a, code, status, message, cloud.ErrDenied)
	}
	return fmt.Errorf("%s: %s: %s: %w", a, code, message, cloud.ErrUsage)
}

func isUntrustedCertificate(err error) bool {
	return errors.As(err, new(*tls.CertificateVerificationError))
}

func isThrottle(code string) bool {
	_, ok := retry.DefaultThrottleErrorCodes[code]
	return ok
}

// rootCause returns the innermost error's text: the SDK's wrappers repeat themselves.
func rootCause(err error) string {
	for {
		inner := errors.Unwrap(err)
		if inner == nil {
			return oneLine(err.Error())
		}
		err = inner
	}
}

// oneLine limits AWS's messages to one line, without the encoded message that EC2 appends to denials.
func oneLine(s string) string {
	s, _, _ = strings.Cut(s, " Encoded authorization failure message")
	return humanize.Line(s)
}
