package aws

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
)

// Session reports whether the credentials are temporary ones that the SDK cannot renew, because it read them once from the
// environment or from a credentials file, and when they expire, if that is known.
func (p *Provider) Session(ctx context.Context) (expires time.Time, temporary bool) {
	c, err := p.credentials.Retrieve(ctx)
	if err != nil || c.CanExpire || c.SessionToken == "" { // CanExpire means that the SDK gets new ones in time
		return time.Time{}, false
	}
	if c.Source == config.CredentialsSourceName {
		// `aws configure export-credentials --format env` sets it; the SDK does not read it.
		expires, _ = time.Parse(time.RFC3339, os.Getenv("AWS_CREDENTIAL_EXPIRATION"))
	}
	return expires, true
}

// roleVariable names a role that kOps assumes for the cloud's APIs, but not for the state store
// (v1.36.2:upup/pkg/fi/cloudup/awsup/aws_cloud.go:298).
const roleVariable = "KOPS_AWS_ROLE_ARN"

var errRole = errors.New("cannot assume the role of " + roleVariable)

// assumeRole returns credentials of a role, which are renewed with those of cfg.
func assumeRole(cfg aws.Config, role string) aws.CredentialsProvider {
	assumed := stscreds.NewAssumeRoleProvider(sts.NewFromConfig(cfg), role)
	return aws.NewCredentialsCache(aws.CredentialsProviderFunc(func(ctx context.Context) (aws.Credentials, error) {
		c, err := assumed.Retrieve(ctx)
		if err != nil {
			return c, fmt.Errorf("%w: %w", errRole, err)
		}
		return c, nil
	}))
}
