package workload

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/muster-dev/muster/internal/kube/typed"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/engine/roll"
)

// Config configures a [Watch]. All fields are required, apart from the switches and MinReady.
type Config struct {
	// Client calls the cluster's API.
	Client typed.Client
	// Load and Save keep a value as JSON for a later process. Load leaves the value as it is if none was saved.
	Load, Save func(ctx context.Context, value any) error
	// Ignores reports whether the operator has said to go on without a pod.
	Ignores func(namespace, name string) bool
	// GiveUp records that the run goes on without a workload, and why. It is called only by [Watch.Observe], once for each workload.
	GiveUp func(workload, why string) error
	// Log reports progress. It is called concurrently.
	Log func(line string)

	// ControlPlane is true if the roll replaces the control plane.
	ControlPlane bool
	// Rollback makes the watch give up what does not come back, and do without its record if the state store fails.
	Rollback bool
	// MinReady is how long a canary must be ready. With 0, one that crashes soon after its start may pass.
	MinReady time.Duration
	// Timeout is how long a pod may take to come back, beyond what its probes allow for, unless the cluster gives a lasting reason.
	Timeout time.Duration
	// JoinTimeout is how long after its launch an instance may still become a node.
	JoinTimeout time.Duration
}

// A Watch follows the pods that one roll evicts. It is safe for concurrent use.
type Watch struct {
	Config
	// busy is a mutex that guards the fields below. It is held during requests, so waiting for it has to be interruptible.
	busy chan struct{}

	owners   ownerReader
	seen     *observation // nil before the first
	accounts map[Ref]*account
	// daemons has the waits for DaemonSets, by pool.
	daemons map[daemonKey]*wait
	// drains are in the order in which they began.
	drains []*nodeDrain
	// nodeless has the pods that lack a node through no eviction.
	nodeless map[podID]bool
	// blind is true if an observation has failed since the last one.
	blind bool

	loaded, unsaved bool
	// fenced is true while nodes may have the taint with which pods are put back.
	fenced bool
	// givenUp has the workloads that the run goes on without, and unreported the reasons that [Config.GiveUp] has yet to get.
	givenUp    map[Ref]bool
	unreported map[Ref]string
	// abandoned has the owners that a rollback no longer waits for.
	abandoned map[Ref]bool
	// denied has the permissions whose lack was reported.
	denied map[string]bool
}

// record is what a watch stores.
type record struct {
	Accounts []*account `json:"accounts"`
	Fenced   bool       `json:"fenced,omitempty"`
}

// NewWatch returns a watch that continues from the stored record, if there is one. It makes no API calls.
func NewWatch(c Config) *Watch {
	return &Watch{
		Config: c, busy: make(chan struct{}, 1), owners: ownerReader{client: c.Client},
		accounts: map[Ref]*account{}, daemons: map[daemonKey]*wait{},
		givenUp: map[Ref]bool{}, unreported: map[Ref]string{}, abandoned: map[Ref]bool{}, denied: map[string]bool{},
	}
}

func (w *Watch) lock(ctx context.Context) error {
	select {
	case w.busy <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (w *Watch) unlock() { <-w.busy }

// Observe takes a snapshot with the cluster's pods, which were listed after s.Time, and returns the workloads that miss pods. It lets
// the drains go on with the pods whose turn has come.
func (w *Watch) Observe(ctx context.Context, s roll.Snapshot, pods []Pod) ([]roll.Absence, error) {
	if err := w.lock(ctx); err != nil {
		return nil, err
	}
	defer w.unlock()

	w.seen = newObservation(w.Config, s, pods, w.seen)
	w.seen.booting = w.seen.booting || w.blind
	w.blind = false
	if err := w.load(ctx); err != nil {
		return nil, err
	}

	w.countSurplus()
	for _, a := range w.sortedAccounts() {
		w.update(ctx, a)
	}
	absences := append(w.judgeAccounts(ctx), w.judgeDaemonSets(ctx)...)

	if err := w.giveTurns(ctx); err != nil {
		return nil, err
	}
	for _, workload := range slices.SortedFunc(maps.Keys(w.unreported), compareRefs) {
		if err := w.GiveUp(workload.String(), w.unreported[workload]); err != nil {
			return nil, err
		}
		delete(w.unreported, workload)
	}
	return absences, nil
}

// MissedObservation tells the watch that the cluster could not be observed, so that a node may have joined unnoticed.
func (w *Watch) MissedObservation(ctx context.Context) {
	if w.lock(ctx) == nil {
		w.blind = true
		w.unlock()
	}
}

// load continues from what an earlier roll has stored, once.
func (w *Watch) load(ctx context.Context) error {
	if w.loaded {
		return nil
	}
	var stored record
	if err := w.Load(ctx, &stored); err != nil && !w.Rollback {
		return err
	}

	if w.fenced = stored.Fenced; w.fenced {
		if err := w.fence(ctx, nil); err != nil {
			return err
		}
	}
	for _, a := range stored.Accounts {
		if a != nil {
			a.Evictions = a.missing(w.seen) // the others were refused, or never asked for
			w.accounts[a.Owner] = a
		}
	}
	w.loaded = true
	return nil
}

// save stores what has changed. A rollback does without that, since it has to end.
func (w *Watch) save(ctx context.Context) error {
	if !w.unsaved {
		return nil
	}
	err := w.Save(ctx, record{Accounts: w.sortedAccounts(), Fenced: w.fenced})
	if err != nil && !w.Rollback {
		return err
	}
	w.unsaved = false
	return nil
}

func (w *Watch) sortedAccounts() []*account {
	return slices.SortedFunc(maps.Values(w.accounts), func(a, b *account) int { return compareRefs(a.Owner, b.Owner) })
}

func compareRefs(a, b Ref) int {
	return cmp.Or(strings.Compare(a.Namespace, b.Namespace), strings.Compare(a.Name, b.Name), strings.Compare(a.Kind, b.Kind))
}

// accountOf returns the account of a pod's owner, and opens it if there is none.
func (w *Watch) accountOf(p Pod) *account {
	if w.accounts[p.owner] == nil {
		w.accounts[p.owner] = &account{Owner: p.owner, Workload: p.workload}
	}
	return w.accounts[p.owner]
}

// countSurplus notes the pods that had no node through no eviction, and have now got a new one. A workload that wants more pods than
// there are nodes has one more for as long as the surge lasts.
func (w *Watch) countSurplus() {
	nodeless := map[podID]bool{}
	for owner, pods := range w.seen.byOwner {
		a := w.accounts[owner]
		for _, p := range pods {
			mayBeSuccessor := a != nil && len(a.missing(w.seen)) > 0 && !a.settled[p.podID]
			switch {
			case p.trouble.kind == unschedulable && !mayBeSuccessor && !owner.isDaemonSet():
				nodeless[p.podID] = true
			case w.nodeless[p.podID] && w.seen.nodes[p.node].new:
				w.accountOf(p.Pod).Surplus++
				w.unsaved = true
			}
		}
	}
	w.nodeless = nodeless
}

// update brings an account up to date with the latest observation.
func (w *Watch) update(ctx context.Context, a *account) {
	if a.reviewCanary(w.seen) {
		w.unsaved = true
	}

	a.noteRebounds(w.seen)
	a.sortEvictions(w.seen)
	wanted := len(a.Evictions)
	a.Evictions = slices.DeleteFunc(a.Evictions, func(e eviction) bool { return w.Ignores(e.Pod.Namespace, e.Pod.Name) })
	if len(a.Evictions) < wanted {
		w.giveUp(a.Workload, ignoredByOperator)
		w.unsaved = true
	}

	hadAllPods := a.since.IsZero() && !a.returning
	if hadAllPods {
		a.raiseLevel(w.seen)
	}

	// A rollout may fail by itself, and never stops a run. So the wait for one ends well before the deadline.
	a.rolledOut = 0
	if a.since.IsZero() || w.seen.began.Sub(a.since) < w.Timeout/2 {
		a.rolledOut = a.countRolledOut(w.seen)
	}

	asked := false
	returned := a.balance(w.seen, func() int {
		asked = true
		return w.countUncreated(ctx, a) + a.rolledOut
	})
	if !asked {
		a.uncreatedSince, a.ownerErr = time.Time{}, nil
	}
	if returned {
		a.since, w.unsaved = w.seen.began, true
	}

	if missing := len(a.missing(w.seen)); missing == 0 {
		a.settle(w.seen)
	} else if returned {
		a.Level = max(a.Level, w.seen.countUp(a.Owner)+missing) // it has been scaled up
	}
	if a.isClosed() {
		delete(w.accounts, a.Owner)
	}
}

// creationGrace is how long an owner gets to create a pod, if Muster cannot tell whether it still wants one.
const creationGrace = 30 * time.Second

// countUncreated returns how many more pods an owner wants than it has.
func (w *Watch) countUncreated(ctx context.Context, a *account) int {
	all := len(a.Evictions)

	// A StatefulSet, like many operators, creates the next pod only when the last one is ready.
	if a.uncreatedSince.IsZero() || len(a.successorsDown(w.seen)) > 0 {
		a.uncreatedSince = w.seen.began
	}
	a.owner, a.ownerErr = w.owners.read(ctx, a.Owner)

	// A custom resource without replicas has been scaled down, as far as anyone can tell, if its spec has changed.
	hasChanged := a.Generation != 0 && a.owner.generation != a.Generation
	isDenied := w.reportDenial(a.ownerErr, "whether a workload that has fewer pods was scaled down", "get the owners of pods, such as ReplicaSets")

	switch {
	case a.ownerErr == nil && a.owner.hasReplicas:
		return max(a.owner.wanted-w.seen.countLive(a.Owner), 0)
	case !isDenied && (a.ownerErr != nil || !hasChanged && !a.Evictions[0].RunsOnce):
		return all
	case w.seen.began.Sub(a.uncreatedSince) < creationGrace:
		return all
	}
	return 0
}

// reportDenial reports whether err is a denial, and says once what Muster cannot check without that permission.
func (w *Watch) reportDenial(err error, what, permission string) bool {
	if !apierrors.IsForbidden(err) {
		return false
	}
	if !w.denied[permission] {
		w.denied[permission] = true
		w.Log(fmt.Sprintf("not checked: %s; the kubeconfig's user may not %s", what, permission))
	}
	return true
}

// judgeAccounts returns the absence of each owner that misses pods.
func (w *Watch) judgeAccounts(ctx context.Context) (all []roll.Absence) {
	isStarting := func(a *account) bool { return !a.absence.Stuck && a.absence.Needs == roll.NeedsTime }
	var open []*account
	starting := 0
	for _, a := range w.sortedAccounts() {
		if len(a.missing(w.seen)) == 0 {
			continue
		}
		open = append(open, a)
		if isStarting(a) {
			starting++
		}
	}

	for _, a := range open {
		s := w.shortfallOf(a)
		s.othersStarting = starting > 1 || starting == 1 && !isStarting(a)
		absence := w.judge(ctx, &a.wait, s)
		if w.abandons(a.Owner, a.Workload, absence) {
			delete(w.accounts, a.Owner)
			w.unsaved = true
			continue
		}
		all = append(all, absence)
	}
	return all
}

func (w *Watch) shortfallOf(a *account) shortfall {
	o := w.seen
	s := shortfall{
		workload: a.Workload, up: o.countUp(a.Owner), down: a.successorsDown(o), proven: o.proven[a.Owner], nodeExpected: o.booting,
	}
	s.level, s.rollingOut = max(a.Level, s.up+1), a.rolledOut > 0

	for _, e := range a.missing(o) {
		s.nodes, s.patterns = lists.Union(s.nodes, []string{e.Node}), lists.Union(s.patterns, []string{e.Pattern})
		s.runsOnce = e.RunsOnce
		if p := o.pods[e.Pod]; p != nil && !p.finished {
			s.leaving = true
			s.draining = s.draining || w.isDraining(e.Node)
		}
		if n := o.nodes[e.Node]; n.drainedByRoll && n.replacedLater {
			s.nodeExpected = true
		}
	}

	// The pods of two nodes compete for the first replacement, so a pod may have to wait for that of the other node.
	if o.replacesNodeWithout(a.Owner) {
		s.nodeExpected = true
	}

	for _, p := range o.byOwner[a.Owner] {
		if a.Surplus > 0 && a.settled[p.podID] && p.isLive() && !p.up && o.nodes[p.node].new {
			s.nodeExpected = true // the pod that has taken the node will make up for the missing one
		}

		isRejected := p.finished && !p.terminating && p.trouble.kind == refused
		if isRejected && o.nodes[p.node].new && !a.settled[p.podID] && !s.proven {
			s.rejected = append(s.rejected, p)
		}
	}
	return s
}

// abandons reports whether a rollback stops waiting for an owner's pods, and if so records that.
func (w *Watch) abandons(owner, workload Ref, absence roll.Absence) bool {
	if !w.Rollback || !absence.Lasting {
		return false
	}
	w.abandoned[owner] = true
	w.giveUp(workload, "a rollback has to end, and it "+absence.Reason)
	return true
}

// The reasons for which a migration goes on without a workload.
const (
	ignoredByOperator = "--ignore-pod matches its pods"
	withoutController = "it has no controller, so nothing creates it again"
)

func (w *Watch) giveUp(workload Ref, why string) {
	if !w.givenUp[workload] {
		w.givenUp[workload], w.unreported[workload] = true, why
	}
}
