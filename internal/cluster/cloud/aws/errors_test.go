package aws

import (
	"context"
	"errors"
	"net"
	"net/url"
	"strings"
	"testing"

	"github.com/aws/smithy-go"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

func TestExplain(t *testing.T) {
	noHost := &smithy.OperationError{ServiceID: "EC2", OperationName: "DescribeInstances", Err: &url.Error{Op: "Post", URL: "https://ec2.moon-base-1.amazonaws.com/",
		Err: &net.OpError{Op: "dial", Err: &net.DNSError{Err: "no such host", Name: "ec2.moon-base-1.amazonaws.com", IsNotFound: true}}}}
	tests := map[string]struct {
		err, last error
		kind      error
		want      string
	}{
		"a region that does not exist": {noHost, nil, cloud.ErrUsage, "lookup ec2.moon-base-1.amazonaws.com: no such host; is the region right?"},
		"nobody at the address":        {&net.OpError{Op: "dial", Err: errors.New("connection refused")}, nil, cloud.ErrTransient, "connection refused"},
		"an interruption":              {context.Canceled, nil, context.Canceled, "interrupted"},
		"a deadline":                   {context.DeadlineExceeded, nil, cloud.ErrTransient, "no answer within the deadline"},
		"a deadline while throttled": {context.DeadlineExceeded, &smithy.GenericAPIError{Code: "Throttling"}, cloud.ErrTransient,
			"throttled (Throttling): no answer within the deadline"},
		"an instance that is in no group": {&smithy.GenericAPIError{Code: "ValidationError", Message: "Instance Id not found - No managed instance found for instance ID: i-1"}, nil, cloud.ErrNotFound, "No managed instance"},
		"a faulty request to a group":     {&smithy.GenericAPIError{Code: "ValidationError", Message: "New SetDesiredCapacity value 9 is above max value 3"}, nil, cloud.ErrUsage, "above max"},
		"a session that has expired":      {&smithy.GenericAPIError{Code: "RequestExpired", Message: "Request has expired."}, nil, cloud.ErrDenied, "the session has expired; log in again"},
		"a group that is changing":        {&smithy.GenericAPIError{Code: "ScalingActivityInProgress"}, nil, cloud.ErrTransient, "in progress (ScalingActivityInProgress)"},
		"something that is not there":     {&smithy.GenericAPIError{Code: "InvalidGroup.NotFound", Message: "no such\n\tgroup"}, nil, cloud.ErrNotFound, "no such group"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			err := classifyError(describeInstances, tt.err, tt.last)
			if !errors.Is(err, tt.kind) || !strings.Contains(err.Error(), tt.want) || !strings.HasPrefix(err.Error(), "ec2:DescribeInstances: ") || strings.Contains(err.Error(), "\n") {
				t.Errorf("error %q, want one line of kind %q with %q", err, tt.kind, tt.want)
			}
		})
	}
}
