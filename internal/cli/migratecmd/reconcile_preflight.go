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
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/preflight"
	"github.com/muster-dev/muster/internal/migrate/reconcile"
)

// verifyCluster verifies that state store, cloud account and kubeconfig are those of the named cluster, and tries their
// credentials. It sets o.context to the context that it selects, and cfg.Identity. seen has the cloud's observation.
func (o *reconcileOptions) verifyCluster(ctx context.Context, w io.Writer, cfg *reconcile.Config, seen *observe.Cluster, provider cloud.Provider) error {
	c := preflight.Cluster{
		Name: o.Name, Authorities: kube.ParseCertificates(seen.CABundle()), Cloud: seen.Cloud, PreviousIdentity: o.history.last().Identity,
		ExportCommand: o.verifiedShell().ExportKubeconfig(),
	}
	if err := c.VerifyCloud(cfg.Store.URL()); err != nil {
		return console.UsageError{Err: err}
	}
	given, before := o.kubeFlags(), ""
	if o.flags.named("context").restored {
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
	if outage := o.history.status.Outage(); api.Down && outage != nil {
		api.Err = errors.New("the API is down: " + outage.Headline())
	}
	switch {
	case api.Err == nil:
	case o.operatorApplies(cfg.Plan.Problem.Via): // the API is only measured and read
		console.Warnf(w, "%v", api.Err)
	case o.history.canStartWithoutAPI(api, *cfg):
		console.Warnf(w, "%v", api.Err)
		cfg.APIDown, o.breaker = true, &kube.Breaker{}
		if cfg.Direction == journal.Back {
			fmt.Fprintln(w, "The rollback restores the control plane's launch templates, replaces instances that never worked, and waits for the API.")
		}
	case o.isDryRun():
		o.missing = append(o.missing, api.Err.Error())
	default:
		return console.UsageError{Err: api.Err}
	}
	if api.Verified {
		fmt.Fprintln(w, describeVerifiedCluster(api, cfg.Identity))
	}
	if api.Err == nil && expiresWithin(api.Expires, left) {
		console.Warnf(w, "the credentials of context %q expire in %s, and the remaining steps take about %s without waiting for approval. "+
			"Renew them first: %s", o.context, formatWholeMinutes(time.Until(api.Expires)), formatWholeMinutes(left), o.verifiedShell().ExportKubeconfigFor(adminHours(left)))
	}
	warnIfAWSCredentialsMayExpire(ctx, w, provider, left)
	cfg.Advise = adviseOnExpiry(ctx, o.context, api.Expires, provider)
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

// adviseOnExpiry returns the warnings before a step that replaces the control plane. The one at the start of the run is not enough:
// an approval can take hours. The credentials have to last for a rollback too, which takes about as long as the step.
func adviseOnExpiry(ctx context.Context, kubeContext string, kubeExpires time.Time, provider cloud.Provider) func(plan.Planned) []string {
	var cloudExpires time.Time
	if session, ok := provider.(cloudSession); ok {
		cloudExpires, _ = session.Session(ctx)
	}
	return func(s plan.Planned) (lines []string) {
		warn := func(what string, expires time.Time) {
			if needed := 2 * time.Duration(s.Cost.Minutes) * time.Minute; expiresWithin(expires, needed) {
				lines = append(lines, fmt.Sprintf("warning: %s expire in %s, and this step and its rollback take about %s; renew them and start the command again",
					what, formatWholeMinutes(time.Until(expires)), formatWholeMinutes(needed)))
			}
		}
		warn("the AWS credentials", cloudExpires)
		warn(fmt.Sprintf("the credentials of context %q", kubeContext), kubeExpires)
		return lines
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
