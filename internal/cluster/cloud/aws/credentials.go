package aws

import (
	"context"
	"os"
	"time"

	"github.com/aws/aws-sdk-go-v2/config"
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
