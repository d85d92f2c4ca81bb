package awslogin

import (
	"context"
	"errors"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// An issuer gives credentials of some life after some delay, unless it has an error.
type issuer struct {
	life, delay time.Duration
	err         atomic.Pointer[error]
	asked       atomic.Int32
}

func (i *issuer) cache(k kind) *cache {
	return &cache{login: &Login{}, source: source{kind: k, profile: "platform"}, fetch: func(context.Context) (aws.Credentials, error) {
		i.asked.Add(1)
		time.Sleep(i.delay)
		if err := i.err.Load(); err != nil {
			return aws.Credentials{}, *err
		}
		return aws.Credentials{AccessKeyID: "id", SecretAccessKey: "secret", CanExpire: true, Expires: time.Now().Add(i.life)}, nil
	}}
}

func TestCredentialsAreRenewedEarlyAndSeldom(t *testing.T) {
	for _, tt := range []struct {
		kind           kind
		life           time.Duration
		margin, period time.Duration
	}{
		{fromSSO, 30 * time.Second, 10 * time.Second, 20 * time.Second},
		{fromRole, 15 * time.Minute, 5 * time.Minute, 10 * time.Minute},
		{fromProcess, time.Hour, 15 * time.Minute, 45 * time.Minute},
		{fromSSO, time.Hour, 55 * time.Minute, 5 * time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			i := &issuer{life: tt.life}
			c := i.cache(tt.kind)
			for began := time.Now(); time.Since(began) < 3*tt.period; time.Sleep(time.Second) {
				if got, err := c.Retrieve(t.Context()); err != nil || time.Until(got.Expires) < tt.margin {
					t.Fatalf("credentials of %v are used with %v left: %v", tt.life, time.Until(got.Expires), err)
				}
			}
			if got := i.asked.Load(); got != 3 {
				t.Errorf("credentials of %v were fetched %d times in %v; want 3", tt.life, got, 3*tt.period)
			}
		})
	}
}

func TestOldCredentialsOutliveTheLoginAndTheOperatorIsToldOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := &issuer{life: time.Hour}
		c := i.cache(fromSSO)
		var told []time.Duration
		watch := c.login.Watch(func(_ *Error, until time.Time) { told = append(told, time.Until(until)) })
		first, _ := c.Retrieve(t.Context())

		i.err.Store(new(errors.New("the login has ended")))
		for ; time.Now().Before(first.Expires); time.Sleep(time.Second) {
			if _, err := c.Retrieve(t.Context()); err != nil {
				t.Fatalf("with %v left: %v", time.Until(first.Expires), err)
			}
		}
		if len(told) != 1 || told[0] != 55*time.Minute || i.asked.Load() > 130 {
			t.Errorf("the operator was told with %v left, and there were %d attempts", told, i.asked.Load())
		}

		if _, err := c.Retrieve(t.Context()); !errors.Is(err, cloud.ErrNoCredentials) {
			t.Errorf("after the expiry: %v", err)
		}

		i.err.Store(nil)
		time.Sleep(minPause)
		if _, err := c.Retrieve(t.Context()); err != nil {
			t.Errorf("after a login: %v", err)
		}
		if !watch.Stop().IsRefusal() {
			t.Error("the watch has missed the call that failed")
		}
	})
}

func TestASlowRenewalIsSharedAndDelaysOnlyCallsWithoutCredentials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := &issuer{life: 15 * time.Minute, delay: 50 * time.Second} // for an MFA code
		c := i.cache(fromProcess)
		retrieveAll := func() time.Duration {
			began := time.Now()
			var calls sync.WaitGroup
			for range 5 {
				calls.Go(func() {
					if _, err := c.Retrieve(t.Context()); err != nil {
						t.Error(err)
					}
				})
			}
			calls.Wait()
			return time.Since(began)
		}

		first := retrieveAll()
		time.Sleep(10 * time.Minute)
		early, next := retrieveAll(), retrieveAll()
		time.Sleep(i.delay)
		if first != i.delay || early != patience || next != 0 || i.asked.Load() != 2 {
			t.Errorf("the calls waited %v, %v and %v, for %d renewals", first, early, next, i.asked.Load())
		}
	})
}

func TestAnInstanceKeepsItsCredentialsWhileTheMetadataServiceIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i := &issuer{life: time.Hour}
		c := i.cache(fromInstance)
		_, _ = c.Retrieve(t.Context())

		i.err.Store(new(error(&url.Error{Err: errors.New("no route to host")})))
		time.Sleep(2 * time.Hour)
		if _, err := c.Retrieve(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

func TestACredentialProcessThatHasFailedIsNotRunAgainAndAgain(t *testing.T) {
	for _, tt := range []struct {
		inTerminal bool
		wantRuns   int32
	}{{true, 2}, {false, 3}} {
		synctest.Test(t, func(t *testing.T) {
			i := &issuer{life: time.Hour}
			c := i.cache(fromProcess)
			var lent, returned atomic.Int32
			if tt.inTerminal {
				c.login.ShareTerminal(func() func() {
					lent.Add(1)
					return func() { returned.Add(1) }
				})
			}
			if _, err := c.Retrieve(t.Context()); err != nil {
				t.Fatal(err)
			}

			i.err.Store(new(errors.New("no MFA code")))
			for began := time.Now(); time.Since(began) <= time.Hour; time.Sleep(5 * time.Second) {
				_, _ = c.Retrieve(t.Context())
			}
			if runs := i.asked.Load(); runs != tt.wantRuns || tt.inTerminal && (lent.Load() != runs || returned.Load() != runs) {
				t.Errorf("%+v: it has run %d times; the terminal was lent %d times, and returned %d times", tt, runs, lent.Load(), returned.Load())
			}

			i.err.Store(nil)
			if err := c.renew(t.Context()); err != nil {
				t.Errorf("on request: %v", err)
			}
			time.Sleep(2 * time.Hour)
			if _, err := c.Retrieve(t.Context()); err != nil {
				t.Errorf("the next renewal: %v", err)
			}
		})
	}
}
