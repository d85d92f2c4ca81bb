package awslogin

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/smithy-go"
	"github.com/aws/smithy-go/middleware"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// expiredCodes are the error codes for a session token that has expired. RequestExpired is EC2's.
var expiredCodes = []string{"ExpiredToken", "ExpiredTokenException", "RequestExpired", "TokenRefreshRequired"}

// install makes the clients of cfg use the cache.
func (c *cache) install(cfg *aws.Config) {
	cfg.Credentials = c
	cfg.APIOptions = append(slices.Clip(cfg.APIOptions), c.repeatIfExpired)
}

// repeatIfExpired adds a middleware to one call, after the signing of each attempt. AWS has not acted on a request whose credentials it
// has refused, so every call can be repeated. The next attempt gets new credentials, or the reason why there are none.
func (c *cache) repeatIfExpired(stack *middleware.Stack) error {
	repeated := false
	handle := func(ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler) (middleware.FinalizeOutput, middleware.Metadata, error) {
		out, metadata, err := next.HandleFinalize(ctx, in)
		request, isHTTP := in.Request.(*smithyhttp.Request)
		if err == nil || !isHTTP {
			return out, metadata, err
		}

		token, code := request.Header.Get("X-Amz-Security-Token"), expiredCode(err)
		switch {
		case token == "": // for keys that do not expire, RequestExpired is about the clock
		case !repeated && (code != "" || isUnexplained(request, err)):
			repeated = true
			c.reject(token)
			err = repeatError{err}
		case code != "":
			err = c.fail(c.source.explainExpiry(code))
		}
		return out, metadata, err
	}
	return stack.Finalize.Add(middleware.FinalizeMiddlewareFunc("RepeatIfExpired", handle), middleware.After)
}

// expiredCode returns the code of an error if it is one of expiredCodes, and otherwise "".
func expiredCode(err error) string {
	if api, ok := errors.AsType[smithy.APIError](err); ok && slices.Contains(expiredCodes, api.ErrorCode()) {
		return api.ErrorCode()
	}
	return ""
}

// isUnexplained reports whether a HEAD has failed with the status of S3's ExpiredToken. Its response has no body, and so no code.
func isUnexplained(request *smithyhttp.Request, err error) bool {
	response, ok := errors.AsType[*smithyhttp.ResponseError](err)
	return ok && request.Method == http.MethodHead && response.HTTPStatusCode() == http.StatusBadRequest
}

// A repeatError makes the SDK's retryer repeat a call.
type repeatError struct{ error }

func (e repeatError) Unwrap() error      { return e.error }
func (repeatError) RetryableError() bool { return true }
