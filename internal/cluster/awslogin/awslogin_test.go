package awslogin_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster/awslogin"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/s3"
	"github.com/muster-dev/muster/internal/testing/ssotest"
)

// A desk is one command of an operator with an SSO profile, and an AWS that answers every request with an empty success.
type desk struct {
	*ssotest.Center
	t       *testing.T
	ctx     context.Context
	server  *httptest.Server
	written atomic.Value // the body of the last PUT
}

func newDesk(t *testing.T) *desk {
	d := &desk{Center: ssotest.New(t, time.Hour, 0), t: t, ctx: awslogin.NewContext(t.Context())}
	d.server = httptest.NewServer(d.Before(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch body, _ := io.ReadAll(r.Body); r.Method {
		case http.MethodPut:
			d.written.Store(string(body))
		case http.MethodPost:
			fmt.Fprint(w, "<DescribeInstancesResponse/>")
		}
	})))
	t.Cleanup(d.server.Close)
	d.Environ(d.server.URL)
	return d
}

// useProfile adds a profile with some settings, and selects it.
func (d *desk) useProfile(settings string) {
	path := os.Getenv("AWS_CONFIG_FILE")
	config, err := os.ReadFile(path)
	d.must(err)
	d.must(os.WriteFile(path, fmt.Appendf(config, "\n[profile other]\nregion = us-east-1\n%s\n", settings), 0o600))
	d.t.Setenv("AWS_PROFILE", "other")
}

func (d *desk) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *desk) readStore() error {
	st, err := s3.Open(d.ctx, s3.Config{Bucket: "kops-state"})
	if err == nil {
		_, err = st.Get(d.ctx, "atlas.k8s.local/config")
	}
	return err
}

// callCloud makes one call to EC2, which has no instance.
func (d *desk) callCloud() error {
	o, err := aws.NewOperator(d.ctx, aws.Config{Cluster: "atlas.k8s.local", Backoff: time.Millisecond, Attempts: 3})
	d.must(err)
	return o.StopTraffic(d.ctx, "i-1")
}

func (d *desk) wantCounts(wantIssued, wantExpired int) {
	d.t.Helper()
	if issued, expired := d.Counts(); issued != wantIssued || expired != wantExpired {
		d.t.Errorf("%d sessions, and %d requests with an expired one; want %d and %d", issued, expired, wantIssued, wantExpired)
	}
}

func TestAllClientsOfACommandShareTheirCredentials(t *testing.T) {
	d := newDesk(t)
	d.must(errors.Join(d.readStore(), d.callCloud(), d.callCloud()))
	d.wantCounts(1, 0)

	t.Setenv(awslogin.RoleVariable, "arn:aws:iam::123456789012:role/kops")
	d.must(errors.Join(d.readStore(), d.callCloud(), d.callCloud()))
	d.wantCounts(2, 0)
}

func TestAStoreWithItsOwnKeysNeedsNoLogin(t *testing.T) {
	d := newDesk(t)
	d.EndLogin()
	_, err := s3.Open(d.ctx, s3.Config{Bucket: "kops-state", Endpoint: d.server.URL, AccessKey: "own", SecretKey: "own"})
	d.must(errors.Join(err, awslogin.FromContext(d.ctx).Check(d.ctx)))
}

func TestACallIsRepeatedOnceItsCredentialsAreRenewed(t *testing.T) {
	d := newDesk(t)
	st, err := s3.Open(d.ctx, s3.Config{Bucket: "kops-state"})
	d.must(err)

	d.ExpireSessions()
	_, err = st.Put(d.ctx, "journal/1", []byte("an entry"), store.Absent)
	if err != nil || d.written.Load() != "an entry" {
		t.Errorf("%q was written: %v", d.written.Load(), err)
	}

	d.ExpireSessions()
	d.must(st.Delete(d.ctx, "journal/1", store.Any)) // which begins with a HEAD
	d.ExpireSessions()
	d.must(d.callCloud())
	d.wantCounts(4, 3)

	t.Setenv(awslogin.RoleVariable, "arn:aws:iam::123456789012:role/kops")
	d.must(d.callCloud())
	d.ExpireSessions()
	d.must(d.callCloud())
	d.wantCounts(7, 5)
}

func TestEveryFailureHasItsCauseAndTheWayToLogIn(t *testing.T) {
	const ssoLogin = "log in with: aws sso login --profile " + ssotest.Profile
	expiredKeys := func(d *desk) string {
		d.ExpireSessions()
		return ssotest.Secret + "-0-0"
	}
	process := func(script string) func(*desk) {
		return func(d *desk) { d.useProfile("credential_process = " + script) }
	}

	for name, tt := range map[string]struct {
		prepare       func(*desk)
		cause, advice string
		canLogIn      bool
	}{
		"an SSO login that has ended": {func(d *desk) { d.EndLogin() }, "for profile platform (InvalidGrantException", ssoLogin, true},
		"a token that cannot be refreshed": {
			func(d *desk) { d.LogInUntil(time.Now().Add(-time.Minute)) }, "SSO token is expired", ssoLogin, true,
		},
		"nobody has logged in": {
			func(d *desk) { d.must(os.RemoveAll(filepath.Join(d.Home, ".aws", "sso"))) }, "failed to read cached SSO token file", ssoLogin, true,
		},
		"a role that is assumed with SSO": {
			func(d *desk) {
				d.useProfile("role_arn = arn:aws:iam::123456789012:role/admin\nsource_profile = " + ssotest.Profile)
				d.EndLogin()
			},
			"InvalidGrantException", ssoLogin, true,
		},
		"the role of kOps": {
			func(d *desk) {
				d.t.Setenv(awslogin.RoleVariable, "arn:aws:iam::123456789012:role/kops")
				d.EndLogin()
			},
			"InvalidGrantException", ssoLogin, true,
		},
		"aws login": {
			func(d *desk) { d.useProfile("login_session = arn:aws:iam::123456789012:user/operator") },
			"token file not found", "log in with: aws login --profile other", true,
		},
		"a process that fails": {process("false --password " + ssotest.Secret), "exit status 1", "profile other has as its credential_process", true},
		"a process that prints a secret": {
			process("echo SecretAccessKey " + ssotest.Secret), "is not the JSON that AWS specifies", "credential_process", true,
		},
		"a session in the environment": {
			func(d *desk) {
				d.t.Setenv("AWS_ACCESS_KEY_ID", "id")
				d.t.Setenv("AWS_SECRET_ACCESS_KEY", ssotest.Secret)
				d.t.Setenv("AWS_SESSION_TOKEN", expiredKeys(d))
			},
			"the session has expired", "export new credentials", false,
		},
		"a session in a file": {
			func(d *desk) {
				d.useProfile("aws_access_key_id = id\naws_secret_access_key = key\naws_session_token = " + expiredKeys(d))
			},
			"the session has expired", "write new credentials to profile other", false,
		},
		"no configuration": {func(d *desk) { d.useProfile("") }, "instance metadata", "set AWS_PROFILE", false},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDesk(t)
			tt.prepare(d)
			for _, err := range []error{d.readStore(), d.callCloud()} {
				missing, ok := errors.AsType[*awslogin.Error](err)
				if !ok || !errors.Is(err, cloud.ErrNoCredentials) || errors.Is(err, cloud.ErrUsage) || errors.Is(err, cloud.ErrDenied) || missing.CanLogIn != tt.canLogIn {
					t.Fatalf("the error is %v (%+v)", err, missing)
				}

				text := err.Error()
				if !strings.Contains(text, tt.cause) || !strings.Contains(text, tt.advice) || strings.Contains(text, ssotest.Secret) || !awslogin.IsBlamedBy(text) {
					t.Errorf("got  %s\nwant %q and %q, and no secret", text, tt.cause, tt.advice)
				}
			}
		})
	}
}

func TestANetworkThatIsDownDoesNotEndTheLogin(t *testing.T) {
	d := newDesk(t)
	d.server.Close()
	err := d.readStore()
	if !errors.Is(err, store.ErrTransient) || errors.Is(err, cloud.ErrNoCredentials) || !strings.Contains(err.Error(), "connection refused); check the network") {
		t.Errorf("the state store: %v", err)
	}
	if err := d.callCloud(); !errors.Is(err, cloud.ErrTransient) || errors.Is(err, cloud.ErrNoCredentials) {
		t.Errorf("the cloud: %v", err)
	}
}

func TestTheEndOfALoginIsKnownUnlessItsTokenCanBeRefreshed(t *testing.T) {
	d := newDesk(t)
	d.must(d.readStore())
	login := awslogin.FromContext(d.ctx)
	if end, _ := login.End(); !end.IsZero() {
		t.Errorf("a login that can be refreshed ends at %v", end)
	}

	want := time.Now().Add(20 * time.Minute)
	d.LogInUntil(want)
	if end, advice := login.End(); !end.Equal(want) || !strings.HasSuffix(advice, "aws sso login --profile "+ssotest.Profile) {
		t.Errorf("the login ends at %v, and the advice is %q; want %v", end, advice, want)
	}

	d.EndLogin()
	if err := login.Check(d.ctx); !errors.Is(err, cloud.ErrNoCredentials) {
		t.Errorf("a login that has ended: %v", err)
	}
	if end, _ := login.End(); time.Until(end).Round(time.Minute) != time.Hour {
		t.Errorf("the last credentials expire at %v", end)
	}
	d.must(d.readStore())
}
