package kopsexec_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/rest"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/engine/probesource"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/kopsexec"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/migrate/tool/probe"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// A laptop is an operator's machine with a bad network. It loses 2 % of its probes, and is cut off from the API, the state store and
// the cloud for up to 20 s three times. Each cut begins at a request, so that it also hits actions that take no simulated time.
type laptop struct {
	*setup
	mu     sync.Mutex // guards what follows
	random *rand.Rand
	// requests counts those of the run, apart from probes. The cuts and the outage of the API begin at such a count.
	requests, outageAt  int
	cutsAt              []int
	cutEnds, apiReturns time.Time
}

var errNoNetwork = &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ENETUNREACH}

// isCutOff counts a request, and reports whether the network is away.
func (l *laptop) isCutOff() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.requests++; l.requests == l.outageAt {
		l.apiReturns = time.Now().Add(30 * time.Second)
	}
	if len(l.cutsAt) > 0 && l.requests >= l.cutsAt[0] && time.Since(l.cutEnds) > 10*time.Second { // otherwise two cuts would be one
		length := min(20*time.Second, time.Duration(1+l.random.IntN(40))*time.Second)
		l.cutsAt, l.cutEnds = l.cutsAt[1:], time.Now().Add(length)
	}
	return time.Now().Before(l.cutEnds)
}

// RoundTrip lets a lost probe time out, which makes for the longest gap. Other requests fail at once, which is hardest on a retry.
func (l *laptop) RoundTrip(r *http.Request) (*http.Response, error) {
	isProbe := r.URL.Path == "/version"
	if !isProbe && l.isCutOff() {
		return nil, errNoNetwork
	}
	l.mu.Lock()
	isDown := time.Now().Before(l.apiReturns)
	isLost := isProbe && (isDown || time.Now().Before(l.cutEnds) || l.requests > 0 && l.random.IntN(50) == 0)
	l.mu.Unlock()
	switch {
	case isLost:
		<-r.Context().Done()
		return nil, r.Context().Err()
	case isProbe:
		return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
	case isDown:
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	return l.kube.RoundTrip(r)
}

// awaitNetwork is what a cloud's client does, which retries until its deadline.
func (l *laptop) awaitNetwork() {
	for l.isCutOff() {
		time.Sleep(time.Second)
	}
}

func (l *laptop) kops(k *kopsbin.Kops) *kopsbin.Kops {
	remote := *k
	remote.Start = func(ctx context.Context, args []string, out io.Writer) error {
		if l.isCutOff() {
			fmt.Fprintln(out, "Error: error reading cluster configuration:", errNoNetwork)
			return errors.New("exit status 1")
		}
		return k.Start(ctx, args, out)
	}
	return &remote
}

// migrate runs a whole migration in one process.
func (l *laptop) migrate() (reconcile.Result, *trace, error) {
	f := l.plan(cluster.None)
	l.release(f)
	api := &rest.Config{Host: "http://api.example.net", WrapTransport: func(http.RoundTripper) http.RoundTripper { return l }}
	operator, _, err := probesource.NewOperator(l.t.Context(), api, "", nil, probesource.DefaultInterval)
	if err != nil {
		l.t.Fatal(err)
	}
	progress, st := &trace{t: l.t}, failingStore{l.store, new(atomic.Int64), func(int64) bool { return l.isCutOff() }}
	result, err := reconcile.Run(l.t.Context(), reconcile.Config{
		Plan: f, Store: st, Owner: "test", Progress: progress, ProbeSources: []probe.ProbeSource{operator},
		Executor: l.executor(f, func(c *kopsexec.Config) {
			c.Store, c.Kube, c.Kops = st, kubetest.ClientBy(l.t, "", l), l.kops(c.Kops)
			c.Provider = editedProvider{c.Provider, func(*cloud.Observation) { l.awaitNetwork() }}
			c.JoinWithin, c.DrainWithin, c.Poll = 15*time.Minute, 15*time.Minute, 5*time.Second // the flags' defaults
		}),
	})
	return result, progress, err
}

// firstRequests are those with which a run takes the lock and begins its journal. Until then a failure is no stop.
const firstRequests = 60

// migrateOnLaptops runs a migration for each seed, and passes its end to check.
func migrateOnLaptops(t *testing.T, seeds, controlPlaneNodes int, withOutage bool, check func(*laptop, reconcile.Result) bool) {
	newLaptop := func(t *testing.T, seed int) *laptop {
		s, _ := controlPlaneSetup(t, controlPlaneNodes)
		return &laptop{setup: s, random: rand.New(rand.NewPCG(uint64(seed), 0))}
	}
	var requests int // of a migration without a cut
	synctest.Test(t, func(t *testing.T) {
		l := newLaptop(t, 0)
		l.migrate()
		requests = l.requests
	})
	for seed := range seeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLaptop(t, seed)
				moment := func(from, to int) int {
					return max(firstRequests, requests*from/100+l.random.IntN(requests*(to-from)/100))
				} // in percent
				l.cutsAt = []int{moment(0, 33), moment(33, 66), moment(66, 95)}
				if withOutage {
					l.outageAt = moment(0, 95)
				}
				if result, progress, err := l.migrate(); err != nil || !check(l, result) {
					t.Errorf("%s in %s: %s, %v, with %d cuts to come\n%s", result.Ended, result.StepID, result.Why, err, len(l.cutsAt), progress)
				}
			})
		})
	}
}

//tier:full
func TestABadNetworkOfTheOperatorStopsNoMigration(t *testing.T) {
	t.Parallel()
	for nodes, seeds := range map[int]int{3: laptopSeeds, 1: laptopSeeds / 4} {
		t.Run(fmt.Sprint(nodes, " control-plane nodes"), func(t *testing.T) {
			migrateOnLaptops(t, seeds, nodes, false, func(l *laptop, r reconcile.Result) bool {
				return r.Ended == runstate.EndedDone && len(l.cutsAt) == 0 && generations(l.see().Cloud)[cloud.GenerationOld] == 0
			})
		})
	}
}

//tier:full
func TestAnOutageOf30SecondsStopsEachOfThoseMigrations(t *testing.T) {
	t.Parallel()
	migrateOnLaptops(t, laptopSeeds, 3, true, func(l *laptop, r reconcile.Result) bool {
		return r.Ended == runstate.EndedStopped && !l.apiReturns.IsZero()
	})
}
