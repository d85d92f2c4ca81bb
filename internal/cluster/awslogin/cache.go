package awslogin

import (
	"context"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
)

const (
	// maxWindow is how long before their expiry credentials are renewed. Short ones are renewed for the last third of their life.
	maxWindow = 15 * time.Minute
	// ssoInterval is how often the credentials of an SSO login are renewed. They outlive the login by up to twelve hours, whereas each
	// kops needs the login itself. Frequent renewals tell the operator early, and leave the most time to log in.
	ssoInterval = 5 * time.Minute
	// A renewal that has failed, or has brought nothing newer, is repeated after minPause to maxPause.
	minPause, maxPause = 2 * time.Second, 30 * time.Second
	// patience is how long calls wait for a renewal while the old credentials still work.
	patience = 3 * time.Second
	// renewalTimeout leaves a credential_process the minute that the SDK, and so kOps, gives it to ask for an MFA code.
	renewalTimeout = 90 * time.Second
)

// A cache has the credentials of one identity. It implements [aws.CredentialsProvider].
type cache struct {
	login  *Login
	source source
	fetch  func(context.Context) (aws.Credentials, error)

	mu       sync.Mutex // guards the fields below
	current  aws.Credentials
	rejected bool      // AWS has answered that current has expired
	due      time.Time // of the next renewal, by the wall clock, which also runs while the machine sleeps; zero for never
	failure  *Error    // of the last renewal
	renewal  *renewal  // nil unless one is in progress
	attended bool      // a credential_process has had the operator's terminal
}

// A renewal is shared by all calls that need it. It outlives the call that has begun it, by at most renewalTimeout.
type renewal struct {
	began time.Time
	done  chan struct{}
}

// Retrieve returns credentials that work, and renews them if that is due.
func (c *cache) Retrieve(ctx context.Context) (aws.Credentials, error) {
	c.mu.Lock()
	var pending *renewal
	var impatient <-chan time.Time
	if c.isDue() {
		pending = c.startRenewal(ctx)
		if c.isUsable() {
			impatient = time.After(patience - time.Since(pending.began))
		}
	}
	c.mu.Unlock()

	if pending != nil {
		select {
		case <-pending.done:
		case <-impatient:
		case <-ctx.Done():
			return aws.Credentials{}, ctx.Err()
		}
	}

	credentials, failure := c.result()
	if failure == nil {
		return credentials, nil
	}
	return aws.Credentials{}, c.fail(failure)
}

// fail returns the error with which a call fails, and tells a watch if it is a refusal.
func (c *cache) fail(e *Error) error {
	if e.IsRefusal() {
		c.login.tell(func(w *Watch) { w.lapse.Store(e) })
	}
	return e
}

// result returns the current credentials, unless they are useless and their renewal has failed.
func (c *cache) result() (aws.Credentials, *Error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.isUsable() {
		return c.current, nil
	}
	return c.current, c.failure
}

// renew renews the credentials now, and returns the error even if the old ones still work.
func (c *cache) renew(ctx context.Context) error {
	c.mu.Lock()
	pending := c.startRenewal(ctx)
	c.mu.Unlock()

	select {
	case <-pending.done:
	case <-ctx.Done():
		return ctx.Err()
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	if c.failure != nil {
		return c.failure
	}
	return nil
}

// reject records that AWS has called a session token expired. Calls that were in flight together cause only one renewal.
func (c *cache) reject(token string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.current.SessionToken == token && !c.rejected {
		c.rejected, c.due = true, now()
	}
}

// lastExpiry returns when the current credentials expire, and whether their renewal was refused.
func (c *cache) lastExpiry() (_ time.Time, isLast bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	return c.current.Expires, c.failure.IsRefusal()
}

// isDue reports whether a renewal is needed. The caller holds mu, as for the next two methods.
func (c *cache) isDue() bool {
	if c.attended && c.failure.IsRefusal() {
		return false // until the operator asks for it
	}
	if c.due.IsZero() {
		return !c.current.HasKeys()
	}
	return !now().Before(c.due)
}

func (c *cache) isUsable() bool {
	if !c.current.HasKeys() || c.rejected {
		return false
	}

	// While the metadata service is down, the SDK goes on with an instance's credentials (credentials/ec2rolecreds/provider.go, HandleFailToRefresh).
	mayBeExtended := c.source.kind == fromInstance
	return !c.current.CanExpire || now().Before(c.current.Expires) || mayBeExtended
}

// startRenewal returns the renewal in progress, and begins one if there is none.
func (c *cache) startRenewal(ctx context.Context) *renewal {
	if c.renewal != nil {
		return c.renewal
	}

	r := &renewal{began: time.Now(), done: make(chan struct{})}
	c.renewal = r
	go func() {
		defer close(r.done)
		if giveBack := c.borrowTerminal(); giveBack != nil {
			defer giveBack()
		}

		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), renewalTimeout)
		defer cancel()

		if warn := c.finishRenewal(c.fetch(ctx)); warn != nil {
			c.login.tell(warn)
		}
	}()
	return r
}

// borrowTerminal is [Login.borrowTerminal] for credentials that a program gives. It returns nil for all others.
func (c *cache) borrowTerminal() (giveBack func()) {
	if c.source.kind != fromProcess {
		return nil
	}
	giveBack = c.login.borrowTerminal()

	c.mu.Lock()
	defer c.mu.Unlock()

	c.attended = c.attended || giveBack != nil
	return giveBack
}

// finishRenewal records the result of a renewal. It returns what to tell a watch, or nil.
func (c *cache) finishRenewal(fresh aws.Credentials, err error) func(*Watch) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.renewal = nil
	if err == nil {
		c.current, c.rejected, c.failure, c.due = fresh, false, nil, c.source.nextRenewal(fresh)
		return nil
	}

	wasRefused := c.failure.IsRefusal()
	failure, expires := c.source.explain(err, c.current.HasKeys()), c.current.Expires
	c.failure, c.due = failure, now().Add(minPause)
	if !c.isUsable() {
		return nil
	}

	c.due = now().Add(min(max(time.Until(expires)/3, minPause), maxPause))
	if c.source.kind == fromProcess && failure.IsRefusal() {
		c.due = expires // without an operator, it gets one more try
	}
	if wasRefused || !failure.IsRefusal() || !c.current.CanExpire {
		return nil
	}
	return func(w *Watch) { w.ended(failure, expires) }
}

// nextRenewal returns when credentials that were just fetched are renewed; zero if they do not expire.
func (s source) nextRenewal(c aws.Credentials) time.Time {
	if !c.CanExpire {
		return time.Time{}
	}

	life := time.Until(c.Expires)
	wait := life - min(life/3, maxWindow)
	if s.kind == fromSSO {
		wait = min(wait, ssoInterval)
	}
	return now().Add(max(wait, minPause))
}

// now returns the time without its monotonic reading.
func now() time.Time { return time.Now().Round(0) }
