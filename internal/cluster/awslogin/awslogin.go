// Package awslogin gets and renews the AWS credentials of one command, for its state store and all its clients.
//
// The SDK finds the credentials. This package decides when they are renewed, and what the operator is told if that fails:
//
//   - Credentials are renewed well before they expire, because AWS goes by its own clock.
//   - If an early renewal fails, the old credentials are used for as long as they last.
//   - A credential_process may ask for an MFA code, so one that has failed is not run again and again; see [Login.ShareTerminal].
//   - If AWS answers that credentials have expired, they are renewed, and the call is repeated once.
//   - Every failure to get credentials is an [*Error], which contains no secret.
package awslogin

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go/logging"
)

// RoleVariable names a role that kOps assumes for the cloud's APIs, but not for the state store
// (v1.36.2:upup/pkg/fi/cloudup/awsup/aws_cloud.go:298).
const RoleVariable = "KOPS_AWS_ROLE_ARN"

// requestTimeout bounds one request to STS or to IAM Identity Center. The SDK makes three attempts.
const requestTimeout = 15 * time.Second

// A Login has the credentials that the environment leads to, and those of the roles that are assumed with them. It is safe for
// concurrent use. The zero value is ready to use, and reads nothing before [Login.Use].
type Login struct {
	mu     sync.Mutex // guards the fields below
	config aws.Config // of the clients that get credentials
	own    *cache
	roles  map[string]*cache
	watch  *Watch
	lend   func() (takeBack func()) // nil unless the terminal is shared
}

type loginKey struct{}

// NewContext returns a context in which all clients share one [Login].
func NewContext(ctx context.Context) context.Context {
	return context.WithValue(ctx, loginKey{}, &Login{})
}

// FromContext returns the login of [NewContext], or else a new one.
func FromContext(ctx context.Context) *Login {
	if l, ok := ctx.Value(loginKey{}).(*Login); ok {
		return l
	}
	return &Login{}
}

// Use makes the clients of cfg sign with the login's credentials or, if role is not empty, with those of that role. It makes no call.
// An error is the SDK's, about its configuration.
func (l *Login) Use(ctx context.Context, cfg *aws.Config, role string) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.own == nil {
		if err := l.load(ctx, cfg.Region); err != nil {
			return err
		}
	}

	credentials := l.own
	if role != "" {
		if l.roles[role] == nil {
			l.roles[role] = l.assume(role, cfg)
		}
		credentials = l.roles[role]
	}

	credentials.install(cfg)
	return nil
}

// load reads the SDK's configuration. The options of a client do not apply, since one may retry without end.
func (l *Login) load(ctx context.Context, defaultRegion string) error {
	cfg, err := config.LoadDefaultConfig(ctx,
		config.WithDefaultRegion(defaultRegion),
		config.WithHTTPClient(awshttp.NewBuildableClient().WithTimeout(requestTimeout)),
		config.WithCredentialsCacheOptions(func(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = 0 }), // a window would falsify Expires
		config.WithLogger(logging.Nop{}),                                                                // it would write to standard error
	)
	if err != nil {
		return err
	}

	renew := func(ctx context.Context) (aws.Credentials, error) {
		if cached, ok := cfg.Credentials.(*aws.CredentialsCache); ok {
			cached.Invalidate()
		}
		return cfg.Credentials.Retrieve(ctx)
	}
	l.config, l.roles = cfg, map[string]*cache{}
	l.own = &cache{login: l, source: findSource(cfg), fetch: renew}
	return nil
}

// assume returns the credentials of a role, from STS in the region of a client.
func (l *Login) assume(role string, client *aws.Config) *cache {
	cfg := l.config.Copy()
	cfg.Region, cfg.BaseEndpoint = client.Region, client.BaseEndpoint
	l.own.install(&cfg)

	provider := stscreds.NewAssumeRoleProvider(sts.NewFromConfig(cfg), role)
	return &cache{login: l, source: source{kind: fromRole}, fetch: provider.Retrieve}
}

// caches returns the credentials that are in use, the login's own first.
func (l *Login) caches() []*cache {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.own == nil {
		return nil
	}
	return slices.AppendSeq([]*cache{l.own}, maps.Values(l.roles))
}

// Check renews all credentials that are in use, as a program that starts now would have to. It returns nil if none are in use.
func (l *Login) Check(ctx context.Context) error {
	for _, c := range l.caches() {
		if err := c.renew(ctx); err != nil {
			return err
		}
	}
	return nil
}

// End returns when the login ends, and the clause that says how to log in again. The time is zero if it cannot be known. If
// the login has ended already, it is when the last credentials expire.
func (l *Login) End() (at time.Time, advice string) {
	caches := l.caches()
	if len(caches) == 0 {
		return time.Time{}, ""
	}

	own := caches[0]
	if expires, isLast := own.lastExpiry(); isLast {
		return expires, own.source.advice()
	}
	return own.source.end(), own.source.advice()
}
