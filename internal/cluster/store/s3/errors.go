package s3

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/smithy-go"

	"github.com/muster-dev/muster/internal/cluster/awslogin"
	"github.com/muster-dev/muster/internal/cluster/store"
)

// classifyError adds a kind to an error and, where the user can correct it, the remedy. The key is empty for the store
// as a whole.
func (s *Store) classifyError(ctx context.Context, verb, key string, err error) error {
	if errors.As(err, new(*awslogin.Error)) {
		return s.errNoCredentials(err)
	}

	where := s.url
	if key != "" {
		where = store.Where(s, key)
	}
	code, message := "", ""
	if api, ok := errors.AsType[smithy.APIError](err); ok {
		code, message = api.ErrorCode(), api.ErrorMessage()
	}
	status := httpStatusOf(err)
	switch code {
	case "NoSuchBucket":
		return s.errNoBucket(err)
	case "ExpiredToken", "ExpiredTokenException", "RequestExpired", "TokenRefreshRequired":
		return &store.Error{Where: s.url, What: "the credentials have expired", Next: "log in again, and check this machine's clock", Err: store.ErrDenied}
	case "InvalidAccessKeyId", "SignatureDoesNotMatch", "InvalidToken", "UnrecognizedClientException":
		return &store.Error{
			Where: s.url, What: fmt.Sprintf("the server does not know these credentials (%s)", code),
			Next: "check AWS_PROFILE, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or S3_ACCESS_KEY_ID and S3_SECRET_ACCESS_KEY with S3_ENDPOINT" + s.partitionHint(),
			Err:  store.ErrDenied,
		}
	case "RequestTimeTooSkewed":
		return &store.Error{Where: s.url, What: "this machine's clock is wrong", Next: "correct the clock, then repeat the command", Err: store.ErrDenied}
	case "PermanentRedirect", "AuthorizationHeaderMalformed", "IllegalLocationConstraintException":
		return &store.Error{
			Where: s.url, What: fmt.Sprintf("the bucket is not in region %s%s", s.region, regionHint(message)),
			Next: "set AWS_REGION, or S3_REGION with S3_ENDPOINT, to the bucket's region", Err: err,
		}
	case "NotImplemented":
		return fmt.Errorf("%s %s: %w: %s", verb, where, store.ErrUnsupported, message)
	}
	switch {
	case ctx.Err() != nil && errors.Is(err, ctx.Err()): // a request's own timeout is transient
		return fmt.Errorf("%s %s: %w", verb, where, err)
	case code == "AccessDenied" || status == http.StatusForbidden:
		return &store.Error{Where: where, What: verb + " is denied", Next: "allow " + iamActionsFor(verb) + " on the bucket to these credentials" + s.partitionHint(), Err: store.ErrDenied}
	case code == "NoSuchKey" || status == http.StatusNotFound:
		return fmt.Errorf("%s %s: %w", verb, where, store.ErrNotFound)
	case status == http.StatusPreconditionFailed, status == http.StatusConflict:
		return fmt.Errorf("%s %s: %w", verb, where, store.ErrConflict)
	case status == http.StatusNotImplemented:
		return fmt.Errorf("%s %s: %w", verb, where, store.ErrUnsupported)
	case errors.Is(err, store.ErrTooLarge):
		return fmt.Errorf("%s %s: %w", verb, where, err)
	case status == 0 || status == http.StatusTooManyRequests || status >= http.StatusInternalServerError:
		return fmt.Errorf("%s %s: %w: %w", verb, where, store.ErrTransient, unwrapSDK(err))
	default:
		return fmt.Errorf("%s %s: %w", verb, where, unwrapSDK(err))
	}
}

// regionHint returns the region that some servers name in their message.
func regionHint(message string) string {
	if _, expecting, ok := strings.Cut(message, "expecting "); ok {
		return ", but in " + strings.Trim(expecting, "'\" .")
	}
	return ""
}

func iamActionsFor(verb string) string {
	switch verb {
	case "write":
		return "s3:PutObject"
	case "delete":
		return "s3:DeleteObject"
	case "list":
		return "s3:ListBucket"
	default:
		return "s3:GetObject and s3:ListBucket"
	}
}

// partitionHint returns advice for an error that a bucket in another partition would cause: partitions share neither
// buckets nor credentials.
func (s *Store) partitionHint() string {
	if !s.regionAssumed || s.endpoint != "" {
		return ""
	}
	return "; for a bucket in China, GovCloud or another AWS partition, set AWS_REGION"
}

func (s *Store) errNoBucket(err error) error {
	return &store.Error{
		Where: s.url, What: fmt.Sprintf("there is no bucket %q", s.bucket),
		Next: "correct --state or KOPS_STATE_STORE" + s.partitionHint(), Err: errors.Join(store.ErrNoStore, err),
	}
}

// errNoCredentials names the store in an [awslogin.Error], and returns any other error as it is.
func (s *Store) errNoCredentials(err error) error {
	login, ok := errors.AsType[*awslogin.Error](err)
	if !ok {
		return err
	}

	kind := store.ErrTransient
	if login.IsRefusal() {
		kind = store.ErrDenied
	}
	return &store.Error{Where: s.url, What: login.What, Next: login.Next, Err: errors.Join(kind, login)}
}

// unwrapSDK returns the cause of an error without the SDK's wrappers.
func unwrapSDK(err error) error {
	if api, ok := errors.AsType[smithy.APIError](err); ok {
		return api
	}
	if op, ok := errors.AsType[*smithy.OperationError](err); ok {
		return op.Err
	}
	return err
}

func httpStatusOf(err error) int {
	if response, ok := errors.AsType[*awshttp.ResponseError](err); ok {
		return response.HTTPStatusCode()
	}
	return 0
}
