package loadbalancer

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/tool/dnsttl"
	"github.com/muster-dev/muster/internal/timing"
)

// After a DNS record has moved, other resolvers keep the old one until its TTL has passed, so its load balancer has to stay in service
// that long. Nothing tells when a record was changed. The TTL therefore counts from when the run first sees that it was.

const (
	// unknownTTL is assumed for a record whose TTL cannot be read. Too long a wait costs only time, and too short a one costs clients the API.
	unknownTTL = time.Hour
	// usualTTL is the least that is assumed for an old record if only the new one can be read.
	usualTTL = 5 * time.Minute
	// maxTTL bounds the wait.
	maxTTL = 24 * time.Hour
	// recheckInterval is how often the names are looked up during the wait, and its progress is logged.
	recheckInterval = time.Minute
)

// An oldRecord is what a run has seen of a DNS name that has led to a load balancer.
type oldRecord struct {
	// Balancer is the load balancer's DNS name.
	Balancer   string `json:"balancer"`
	TTLSeconds int64  `json:"ttlSeconds"`
	// Assumed is true if the TTL could not be read.
	Assumed bool `json:"assumed,omitempty"`
	// Left is when the run first saw that the name no longer leads there; zero while it does.
	Left time.Time `json:"left,omitzero"`
	// Unconfirmed is true if the name could not be looked up then, and has not been since.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
}

func (r oldRecord) ttl() time.Duration {
	return min(time.Duration(r.TTLSeconds)*time.Second, maxTTL)
}

// seenAt returns the record of a name that leads to a load balancer now.
func (r oldRecord) seenAt(lb cloud.LoadBalancer, ttl time.Duration, known bool) oldRecord {
	if r.Balancer == lb.DNSName && !r.Assumed { // resolvers may still have the record from before its TTL was lowered
		ttl, known = max(ttl, r.ttl()), true
	}
	if !known {
		ttl = unknownTTL
	}

	return oldRecord{Balancer: lb.DNSName, TTLSeconds: int64(ttl.Seconds()), Assumed: !known}
}

// gone returns the record of a name that is not seen at its load balancer now. If the name could not be looked up, it may move later, so
// the TTL counts again from when the move is confirmed.
func (r oldRecord) gone(confirmed bool) oldRecord {
	if r.Left.IsZero() || r.Unconfirmed && confirmed {
		r.Left, r.Unconfirmed = time.Now(), !confirmed
	}

	return r
}

// cachedFor returns how much longer a resolver may have a record that has moved.
func (r oldRecord) cachedFor() time.Duration {
	if r.Left.IsZero() {
		return 0
	}

	return max(time.Until(r.Left.Add(r.ttl())), 0)
}

// accountTTLs returns the TTLs of the account's records that lead to a load balancer, and whether it could list them all.
func accountTTLs(ctx context.Context, env *step.Env, dnsName string) (_ map[string]time.Duration, complete bool) {
	if env.Infrastructure == nil {
		return nil, false
	}

	ttls, err := env.Infrastructure.RecordsTo(ctx, dnsName) // the approval reports the error

	return ttls, err == nil
}

// readTTL returns the longer of the TTLs that a name has in the account, and at the name servers of its zone.
func readTTL(ctx context.Context, env *step.Env, name, dnsName string, inAccount map[string]time.Duration) (ttl time.Duration, known bool) {
	ttl, known = inAccount[name]

	resolver, ok := env.Resolver.(dnsttl.Resolver)
	if !ok {
		return ttl, known
	}

	published, err := dnsttl.Reader{Resolver: resolver}.Read(ctx, name, dnsName)

	return max(ttl, published), known || err == nil
}

// followedNames are the old records of a run, by their names, as they are now.
type followedNames struct {
	records map[string]oldRecord
	// leading are the operator's own names that still lead to a load balancer that the step takes out of service.
	leading []string
	// cached are the names that have left such a load balancer, and whose TTL has not passed.
	cached []string
}

// followNames returns what has become of the stored records. It changes nothing.
func followNames(ctx context.Context, env *step.Env, w step.Snapshot, id plan.StepID, before map[string]oldRecord) followedNames {
	f := followedNames{records: map[string]oldRecord{}}
	maps.Copy(f.records, before)

	for _, m := range movesOf(w, id) {
		if m.from.DNSName == "" || !hasTargets(m.from) {
			continue
		}

		f.follow(ctx, env, w, m.from)
		if id.DeletesLoadBalancer() {
			f.addUnseenMoves(ctx, env, w, m)
		}

		for _, name := range slices.Sorted(maps.Keys(f.records)) {
			if r := f.records[name]; r.Balancer == m.from.DNSName && r.cachedFor() > 0 {
				f.cached = append(f.cached, name)
			}
		}
	}

	return f
}

// follow records the TTLs of the names that lead to a load balancer, and notes which have left it. This machine's resolver decides for
// the operator's own names, and the account for the others.
func (f *followedNames) follow(ctx context.Context, env *step.Env, w step.Snapshot, lb cloud.LoadBalancer) {
	own := w.Features.Spec.OwnAPINames(kubeconfigHost(env))
	leading, unresolved := namesOf(ctx, env, w, lb)
	inAccount, isListed := accountTTLs(ctx, env, lb.DNSName)
	f.leading = append(f.leading, leading...)

	there := map[string]bool{}
	for _, name := range leading {
		there[name] = true
		ttl, known := readTTL(ctx, env, name, lb.DNSName, inAccount)
		f.records[name] = f.records[name].seenAt(lb, ttl, known)
	}
	for name, ttl := range inAccount {
		if !slices.Contains(own, name) {
			there[name] = true
			f.records[name] = f.records[name].seenAt(lb, ttl, true)
		}
	}

	for name, r := range f.records {
		if r.Balancer != lb.DNSName || there[name] {
			continue
		}

		confirmed := isListed
		if slices.Contains(own, name) {
			confirmed = !slices.Contains(unresolved, name)
		}
		f.records[name] = r.gone(confirmed)
	}
}

// addUnseenMoves adds the operator's names that lead to the new load balancer, and that the run has never seen at the old one. They may
// have moved a moment ago.
func (f *followedNames) addUnseenMoves(ctx context.Context, env *step.Env, w step.Snapshot, m move) {
	arrived, _ := namesOf(ctx, env, w, m.to)
	for _, name := range arrived {
		if _, seen := f.records[name]; seen {
			continue
		}

		inAccount, _ := accountTTLs(ctx, env, m.to.DNSName)
		ttl, known := readTTL(ctx, env, name, m.to.DNSName, inAccount)
		if !known {
			ttl = unknownTTL
		}
		f.records[name] = oldRecord{Balancer: m.from.DNSName, TTLSeconds: int64(max(ttl, usualTTL).Seconds()), Assumed: true, Left: time.Now()}
	}
}

// pending says what keeps the load balancer in service, and for how long at least; empty if nothing does.
func (f followedNames) pending() (what string, wait time.Duration) {
	if len(f.leading) > 0 {
		return "this machine again resolves " + joinFirstFew(f.leading) + " to the old load balancer", recheckInterval
	}

	for _, name := range f.cached {
		r := f.records[name]
		if r.cachedFor() <= wait {
			continue
		}

		ttl := "its TTL is " + humanize.Duration(r.ttl())
		if r.Assumed {
			ttl = "its TTL could not be read, so Muster assumes " + humanize.Duration(r.ttl())
		}
		wait = r.cachedFor()
		what = fmt.Sprintf("resolvers may have the old record of %s for another %s (%s)", name, humanize.Duration(wait.Round(time.Second)), ttl)
	}

	return what, wait
}

// noteNames stores where the names lead now, so that a later process goes on counting.
func noteNames(ctx context.Context, env *step.Env, w step.Snapshot, id plan.StepID) (followedNames, error) {
	r, err := readRecord(ctx, env)
	if err != nil {
		return followedNames{}, err
	}

	f := followNames(ctx, env, w, id, r.Names)
	if ctx.Err() != nil { // a lookup that was cut short would look like a move
		return f, context.Cause(ctx)
	}
	if maps.Equal(f.records, r.Names) {
		return f, nil
	}

	r.Names = f.records

	return f, env.WriteJSON(ctx, stored(env), r)
}

// noteNamesBefore reads the TTLs before the operator has reason to move a record, and again before a load balancer goes out of service.
func noteNamesBefore(ctx context.Context, env *step.Env, s plan.Planned) error {
	createsNLB := s.ID.CreatesLoadBalancer() && env.Problem.ReplacesClassic()
	if !createsNLB && !s.ID.DeletesLoadBalancer() && !s.ID.DetachesLoadBalancer() {
		return nil
	}

	w, err := env.ObserveOrReuse(ctx)
	if err == nil {
		_, err = noteNames(ctx, env, w, s.ID)
	}

	return err
}

// ttlAction returns the action that waits until no resolver has an old record.
func ttlAction(env *step.Env, w step.Snapshot, id plan.StepID) reconcile.Action {
	return reconcile.Action{
		ID: "ttl", What: "wait until the old DNS records have expired", Timeout: waitLimit(maxTTL) + recheckInterval,
		Do: func(ctx context.Context, logf func(string)) error { return awaitTTLs(ctx, env, w, id, logf) },
	}
}

// waitLimit allows for a name that flips back: a machine with several resolvers sees the old record, on and off, for one TTL.
func waitLimit(ttl time.Duration) time.Duration { return 2*ttl + 5*recheckInterval }

func awaitTTLs(ctx context.Context, env *step.Env, w step.Snapshot, id plan.StepID, logf func(string)) error {
	began := time.Now()
	for {
		f, err := noteNames(ctx, env, w, id)
		if err != nil {
			return err
		}

		what, wait := f.pending()
		if what == "" {
			return nil
		}

		var longest time.Duration
		for _, r := range f.records {
			longest = max(longest, r.ttl())
		}
		if time.Since(began) > waitLimit(longest) {
			return fmt.Errorf("the load balancer stays in service, because after %s %s", humanize.Duration(time.Since(began).Round(time.Minute)), what)
		}

		logf("waiting: " + what)
		if err := timing.Sleep(ctx, min(wait, recheckInterval)); err != nil {
			return err
		}
	}
}

// describeTTLWait says, before the approval, how long the step will wait for old records; nothing if it will not.
func describeTTLWait(ctx context.Context, env *step.Env, w step.Snapshot, id plan.StepID) []string {
	r, err := readRecord(ctx, env)
	if err != nil {
		return []string{"not checked: the TTLs of your DNS records: " + humanize.Line(err.Error())}
	}

	f := followNames(ctx, env, w, id, r.Names)
	names := slices.Concat(f.leading, f.cached)
	if len(names) == 0 {
		return nil
	}

	var longest time.Duration
	for _, name := range names {
		longest = max(longest, f.records[name].ttl())
	}

	return []string{fmt.Sprintf("the step keeps the old address for up to %s after it has seen the move, since resolvers cache these names: %s",
		humanize.Duration(longest), joinFirstFew(names))}
}
