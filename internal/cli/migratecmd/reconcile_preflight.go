package migratecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/preflight"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

// verifyCluster verifies that state store, cloud account and kubeconfig are those of the named cluster, and tries their
// credentials. It sets o.context to the context that it selects, and cfg.Identity. seen has the cloud's observation.
func (o *reconcileOptions) verifyCluster(ctx context.Context, w io.Writer, cfg *reconcile.Config, seen *observe.Cluster, provider cloud.Provider) error {
	c := preflight.Cluster{Name: o.Name, Authorities: kube.ParseCertificates(seen.CABundle()), Cloud: seen.Cloud, PreviousIdentity: o.history.last().Identity, ExportCommand: o.ExportCommand(o.kubeconfig)}
	if err := c.VerifyCloud(cfg.Store.URL()); err != nil {
		return console.UsageError{Err: err}
	}
	given, before := kube.Config{Kubeconfig: o.kubeconfig, Context: o.context}, ""
	if o.flags.wasRestoredFromJournal("context") {
		given.Context, before = "", o.context
	}
	api, err := c.SelectContext(ctx, given, before)
	switch {
	case errors.As(err, new(*preflight.MismatchError)):
		return console.UsageError{Err: err}
	case err != nil:
		return err
	}
	o.context, o.apiWorks, cfg.Identity = api.Config.Context, api.Verified && api.Err == nil, c.Identity(api)
	left := time.Duration(o.history.minutesLeft(*cfg)) * time.Minute
	switch {
	case api.Err == nil:
	case o.operatorApplies(cfg.Plan.Problem.Via): // the API is only measured and read
		console.Warnf(w, "%v", api.Err)
	case o.isDryRun():
		o.missing = api.Err
	case o.history.canStartWithoutAPI(api, *cfg):
		console.Warnf(w, "%v", api.Err)
	default:
		return console.UsageError{Err: api.Err}
	}
	if api.Verified {
		fmt.Fprintln(w, describeVerifiedCluster(api, cfg.Identity))
	}
	if api.Err == nil && expiresWithin(api.Expires, left) {
		console.Warnf(w, "the credentials of context %q expire in %s, and the remaining steps take about %s without waiting for approval. "+
			"Renew them first: %s=%dh", o.context, formatWholeMinutes(time.Until(api.Expires)), formatWholeMinutes(left), c.ExportCommand, adminHours(left))
	}
	warnIfAWSCredentialsMayExpire(ctx, w, provider, left)
	return nil
}

// adminHours returns hours for an admin certificate: twice the run's time left, for slow steps; at least kOps's 18.
func adminHours(left time.Duration) int { return max(18, 2*int(left.Hours()+1)) }

func describeVerifiedCluster(api preflight.API, id journal.Identity) string {
	line := fmt.Sprintf("Cluster: context %s (verified)", console.Cell(console.OrNotSet(api.Config.Context)))
	if id.Account != "" {
		line += ", AWS account " + id.Account
	}
	if left := time.Until(api.Expires); left > 0 {
		line += ". Its credentials expire in " + formatWholeMinutes(left)
	}
	return line + "."
}

// cloudSession is a provider that knows whether its credentials expire.
type cloudSession interface {
	Session(ctx context.Context) (expires time.Time, temporary bool)
}

// shortestSession is how long an STS session lasts by default.
const shortestSession = time.Hour

func warnIfAWSCredentialsMayExpire(ctx context.Context, w io.Writer, provider cloud.Provider, left time.Duration) {
	session, ok := provider.(cloudSession)
	if !ok {
		return
	}
	const advice = "They are read only once. Use credentials that renew themselves: AWS_PROFILE with SSO, role_arn or credential_process."
	switch expires, temporary := session.Session(ctx); {
	case expiresWithin(expires, left):
		console.Warnf(w, "the AWS credentials expire in %s, and the remaining steps take about %s. %s", formatWholeMinutes(time.Until(expires)), formatWholeMinutes(left), advice)
	case temporary && expires.IsZero() && left > shortestSession/2:
		console.Warnf(w, "the AWS credentials are temporary and do not say when they expire, and the remaining steps take about %s. %s", formatWholeMinutes(left), advice)
	}
}

// expiresWithin reports whether expires comes before the run ends, if it takes a quarter longer than the time left.
func expiresWithin(expires time.Time, left time.Duration) bool {
	return !expires.IsZero() && time.Until(expires) < left+left/4
}

func formatWholeMinutes(d time.Duration) string {
	if d < time.Minute {
		return humanize.Minutes(0)
	}
	return humanize.Duration(d.Truncate(time.Minute))
}

// unverifiedProvider is a cloud whose account could not be verified. It must not be used, even if it starts to answer.
type unverifiedProvider struct {
	cloud.Provider
	err error
}

// Observe always returns the error with which verifying the cloud account failed. It never calls the cloud.
func (u unverifiedProvider) Observe(context.Context) (*cloud.Observation, error) { return nil, u.err }
