package reconcile

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/testing/killtest"
)

// fakeCluster is the smallest cluster that can be migrated. It outlives the
// process that works on it, in memory or in a file.
type fakeCluster struct {
	Flags    plan.State // all but what follows from nodes
	Workers  []fakeNode
	Members  []fakeNode
	Half     map[string]string // old node -> its running replacement, or "away"
	Serial   int
	Edits    int            // how often somebody else edited the spec
	Replaced map[string]int // how often each of the first nodes was replaced
	Lowest   int            // fewest control-plane nodes ever up
	Trace    []string       // every change, in order
}

// fakeNode is a node.
type fakeNode struct {
	Name, Group, Place string
	Class              plan.Class
}

func newFakeCluster() *fakeCluster {
	t := &fakeCluster{
		Flags: plan.State{NLBExists: true, NLBServesAPI: true, WorkersCanListInstances: true, DNSControllerDeployed: true, GossipPortsOpen: true, WorkerTemplates: plan.ClassSet(plan.Gossip)},
		Half:  map[string]string{}, Replaced: map[string]int{}, Lowest: 3,
	}
	for _, n := range []string{"cp-1", "cp-2", "cp-3"} {
		t.Members = append(t.Members, fakeNode{Name: n, Group: "control-plane", Place: n})
	}
	for i, g := range []string{"nodes-a", "nodes-a", "nodes-b", "nodes-b"} {
		n := fmt.Sprintf("%s-%d", g, i)
		t.Workers = append(t.Workers, fakeNode{Name: n, Group: g, Place: n})
	}
	return t
}

// problem is what to plan for the cluster as it is.
func (t *fakeCluster) problem() plan.Problem {
	return plan.Problem{
		Cluster: "atlas.k8s.local", Cloud: cluster.AWS, From: cluster.Gossip, To: cluster.None, Via: plan.Kops, Endpoints: plan.Balancer,
		BalancerAddresses: 3, Starts: []plan.Start{{State: t.state()}},
		Groups: []plan.Group{
			{Name: "control-plane", Role: cluster.RoleControlPlane, Live: map[string]int{"gossip": 3}},
			{Name: "nodes-a", Role: cluster.RoleNode, Live: map[string]int{"gossip": 2}},
			{Name: "nodes-b", Role: cluster.RoleNode, Live: map[string]int{"gossip": 2}},
		},
	}
}

// planned is the plan that is found for a new cluster.
var planned = sync.OnceValue(func() plan.File {
	t := newFakeCluster()
	pl, err := plan.Find(context.Background(), t.problem())
	if err != nil || pl.Refused != nil {
		panic(fmt.Sprintf("no plan: %v %+v", err, pl.Refused))
	}
	return plan.NewFile(pl, t.facts())
})

func (t *fakeCluster) state() plan.State {
	s := t.Flags
	for _, p := range t.Workers {
		s.RunningWorkers |= plan.ClassSet(p.Class)
	}
	for _, p := range t.Members {
		switch {
		case t.Half[p.Name] == "away":
			s.ControlPlaneDown++
		case p.Class == plan.Gossip:
			s.ControlPlane.GossipKnown++
		default:
			s.ControlPlane.NoGossipKnown++
		}
	}
	return s
}

func (t *fakeCluster) facts() []plan.Fact {
	s := t.state()
	fact := func(subject, what string, value any) plan.Fact {
		sum := sha256.Sum256([]byte(fmt.Sprint(value)))
		return plan.Fact{Subject: subject, What: what, Value: fmt.Sprint(value), Digest: hex.EncodeToString(sum[:])}
	}
	return []plan.Fact{
		fact("atlas.k8s.local", "spec", fmt.Sprint(s.SpecDNSNone, t.Edits)),
		fact("nodes", "generations", s.RunningWorkers), fact("nodes", "templates", s.WorkerTemplates),
		fact("api", "listeners", s.NLBServesKopsController), fact("nodes.atlas", "permissions", fmt.Sprint(s.WorkersCanListInstances, s.WorkersTemporaryPolicy)),
		fact("control-plane", "generations", s.ControlPlane.NoGossipKnown > 0),
	}
}

// backend keeps a cluster.
type backend interface {
	observe() (fakeCluster, error)
	change(f func(*fakeCluster)) error
}

// memoryBackend keeps a cluster in memory.
type memoryBackend struct {
	mu sync.Mutex
	t  *fakeCluster
}

func (m *memoryBackend) observe() (fakeCluster, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return clone(*m.t), nil
}

func (m *memoryBackend) change(f func(*fakeCluster)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	f(m.t)
	return nil
}

func clone(t fakeCluster) fakeCluster {
	t.Workers, t.Members, t.Trace = slices.Clone(t.Workers), slices.Clone(t.Members), slices.Clone(t.Trace)
	t.Half, t.Replaced = maps.Clone(t.Half), maps.Clone(t.Replaced)
	return t
}

// fileBackend keeps a cluster in a file, so that it outlives a process that is killed.
type fileBackend string

func (d fileBackend) observe() (fakeCluster, error) {
	var t fakeCluster
	data, err := os.ReadFile(string(d))
	if err == nil {
		err = json.Unmarshal(data, &t)
	}
	return t, err
}

func (d fileBackend) change(f func(*fakeCluster)) error {
	t, err := d.observe()
	if err != nil {
		return err
	}
	f(&t)
	return d.put(t)
}

func (d fileBackend) put(t fakeCluster) error {
	data, err := json.Marshal(t)
	if err != nil {
		return err
	}
	if err := os.WriteFile(string(d)+".new", data, 0o600); err != nil {
		return err
	}
	return os.Rename(string(d)+".new", string(d))
}

// fakeExecutor carries steps out on a cluster.
type fakeExecutor struct {
	backend
	fuse *killtest.Fuse
	// hook may alter or break an action before it is returned.
	hook func(step plan.StepID, a *Action)
	// observeErr, if set, fails every observation.
	observeErr error
	aborted    []string
}

// act makes one change to the cluster, before and after which a process may be killed.
func (m *fakeExecutor) act(what string, f func(*fakeCluster)) error {
	return m.fuse.Around(func() error {
		return m.change(func(t *fakeCluster) {
			f(t)
			t.Trace = append(t.Trace, what)
			t.Lowest = min(t.Lowest, int(t.state().ControlPlane.GossipKnown+t.state().ControlPlane.NoGossipKnown))
		})
	})
}

func (m *fakeExecutor) ObserveCluster(ctx context.Context) (Snapshot, error) {
	if err := errors.Join(m.fuse.Dead(), ctx.Err(), m.observeErr); err != nil {
		return Snapshot{}, err
	}
	t, err := m.observe()
	if err != nil {
		return Snapshot{}, err
	}
	// Observation cannot show these; the driver must derive them from its journal.
	s := t.state()
	s.EndpointsVerified = false
	s.WorkersCanListInstances = s.WorkersCanListInstances || s.WorkersTemporaryPolicy
	s.WorkersTemporaryPolicy = false
	return Snapshot{Facts: t.facts(), States: []plan.State{s}}, nil
}

// toggles are the steps that change one thing, with whether it is done.
var toggles = map[plan.StepID]struct {
	done func(*fakeCluster) bool
	do   func(*fakeCluster)
}{
	"expose":                 {func(t *fakeCluster) bool { return t.Flags.NLBServesKopsController }, func(t *fakeCluster) { t.Flags.NLBServesKopsController = true }},
	"unexpose":               {func(t *fakeCluster) bool { return !t.Flags.NLBServesKopsController }, func(t *fakeCluster) { t.Flags.NLBServesKopsController = false }},
	"keep-dns-controller":    {func(t *fakeCluster) bool { return t.Flags.DNSControllerProtected }, func(t *fakeCluster) { t.Flags.DNSControllerProtected = true }},
	"release-dns-controller": {func(t *fakeCluster) bool { return !t.Flags.DNSControllerProtected }, func(t *fakeCluster) { t.Flags.DNSControllerProtected = false }},
	"add-policy":             {func(t *fakeCluster) bool { return t.Flags.WorkersTemporaryPolicy }, func(t *fakeCluster) { t.Flags.WorkersTemporaryPolicy = true }},
	"remove-policy":          {func(t *fakeCluster) bool { return !t.Flags.WorkersTemporaryPolicy }, func(t *fakeCluster) { t.Flags.WorkersTemporaryPolicy = false }},
	"set-none":               {func(t *fakeCluster) bool { return t.Flags.SpecDNSNone }, func(t *fakeCluster) { t.Flags.SpecDNSNone = true }},
	"unset-none":             {func(t *fakeCluster) bool { return !t.Flags.SpecDNSNone }, func(t *fakeCluster) { t.Flags.SpecDNSNone = false }},
	"update-workers": {func(t *fakeCluster) bool { return t.Flags.WorkerTemplates == plan.ClassSet(plan.None) }, func(t *fakeCluster) {
		t.Flags.WorkerTemplates, t.Flags.WorkersCanListInstances, t.Flags.OldTemplateVersionsExist, t.Flags.DNSControllerPruning = plan.ClassSet(plan.None), false, true, true
	}},
	"update-control-plane": {func(t *fakeCluster) bool { return t.Flags.ControlPlaneTemplateNoGossip }, func(t *fakeCluster) { t.Flags.ControlPlaneTemplateNoGossip = true }},
	"restore-workers": {func(t *fakeCluster) bool {
		return t.Flags.WorkerTemplates == plan.ClassSet(plan.Gossip) && t.Flags.DNSControllerDeployed && t.Flags.WorkersCanListInstances
	}, func(t *fakeCluster) {
		t.Flags.WorkerTemplates, t.Flags.WorkersCanListInstances, t.Flags.DNSControllerDeployed, t.Flags.DNSControllerPruning = plan.ClassSet(plan.Gossip), true, true, false
	}},
	"restore-control-plane": {func(t *fakeCluster) bool {
		return !t.Flags.ControlPlaneTemplateNoGossip && t.Flags.DNSControllerDeployed
	}, func(t *fakeCluster) {
		t.Flags.ControlPlaneTemplateNoGossip, t.Flags.DNSControllerDeployed, t.Flags.WorkersCanListInstances, t.Flags.DNSControllerPruning = false, true, true, false
	}},
	"remove-dns-controller": {func(t *fakeCluster) bool { return !t.Flags.DNSControllerDeployed }, func(t *fakeCluster) {
		t.Flags.DNSControllerDeployed, t.Flags.DNSControllerPruning, t.Flags.DNSControllerProtected = false, false, false
	}},
	"narrow": {func(t *fakeCluster) bool { return !t.Flags.WorkersCanListInstances }, func(t *fakeCluster) { t.Flags.WorkersCanListInstances = false }},
	"scrub":  {func(t *fakeCluster) bool { return !t.Flags.OldTemplateVersionsExist }, func(t *fakeCluster) { t.Flags.OldTemplateVersionsExist = false }},
}

func (m *fakeExecutor) Actions(ctx context.Context, s plan.Planned) ([]Action, error) {
	if err := errors.Join(m.fuse.Dead(), ctx.Err()); err != nil {
		return nil, err
	}
	t, err := m.observe()
	if err != nil {
		return nil, err
	}
	var all []Action
	switch s.ID {
	case "prove":
		all = []Action{{ID: "call", What: "call both ports"}}
	case "canary", "roll-workers":
		all = m.replaceWorkers(&t, s.ID == "canary")
	case "roll-control-plane":
		all = m.replaceMembers(&t)
	default:
		toggle, ok := toggles[s.ID]
		if !ok {
			return nil, fmt.Errorf("no step %q", s.ID)
		}
		if !toggle.done(&t) {
			all = []Action{{ID: string(s.ID), What: s.Title, Do: func(_ context.Context, logf func(string)) error {
				logf("doing " + string(s.ID))
				return m.act(string(s.ID), toggle.do)
			}}}
		}
	}
	m.decorate(s.ID, all)
	return all, nil
}

// Verify implements Verifier.
func (m *fakeExecutor) Verify(ctx context.Context, s plan.Planned, begun []UnverifiedAction) ([]Action, error) {
	if err := errors.Join(m.fuse.Dead(), ctx.Err()); err != nil {
		return nil, err
	}
	var all []Action
	for _, b := range begun {
		all = append(all, Action{ID: b.ID, What: b.What, Group: b.Group, Node: b.Node, Replaces: b.Replaces})
	}
	m.decorate(s.ID, all)
	return all, nil
}

// decorate gives actions what each has.
func (m *fakeExecutor) decorate(step plan.StepID, all []Action) {
	for i := range all {
		all[i].Gates = append(all[i].Gates, Gate{Name: "it is so", Check: func(context.Context) (journal.Verdict, string) {
			if err := m.fuse.Dead(); err != nil {
				return journal.Unknown, err.Error()
			}
			return journal.Pass, "seen"
		}})
		id := all[i].ID
		all[i].Abort = func(context.Context) (string, error) {
			m.aborted = append(m.aborted, id)
			return "tidied up " + id, m.fuse.Dead()
		}
		if m.hook != nil {
			m.hook(step, &all[i])
		}
	}
}

// wanted is what a node of a template of now is.
func (t *fakeCluster) wanted() (c plan.Class) {
	for c = range t.Flags.WorkerTemplates.Each {
		break
	}
	return c
}

func (m *fakeExecutor) replaceWorkers(t *fakeCluster, canary bool) (all []Action) {
	seen := map[string]bool{}
	if canary {
		for _, p := range t.Workers { // a group with a new node has had its canary
			half := slices.Contains(slices.Collect(maps.Values(t.Half)), p.Name)
			seen[p.Group] = seen[p.Group] || p.Class == t.wanted() && !half
		}
	}
	for _, p := range t.Workers {
		if p.Class == t.wanted() || seen[p.Group] {
			continue
		}
		seen[p.Group] = canary
		all = append(all, Action{ID: p.Name, What: "replace " + p.Name, Group: p.Group, Node: p.Name, Canary: canary, Replaces: 1, Do: func(_ context.Context, logf func(string)) error {
			if t.Half[p.Name] == "" {
				logf("adding one for " + p.Name)
				if err := m.act("add for "+p.Name, func(t *fakeCluster) {
					t.Serial++
					n := fakeNode{Name: fmt.Sprintf("new-%d", t.Serial), Group: p.Group, Place: p.Place, Class: t.wanted()}
					t.Half[p.Name] = n.Name
					t.Workers = append(t.Workers, n)
					t.Replaced[p.Place]++
				}); err != nil {
					return err
				}
			}
			logf("removing " + p.Name)
			return m.act("remove "+p.Name, func(t *fakeCluster) {
				delete(t.Half, p.Name)
				t.Workers = slices.DeleteFunc(t.Workers, func(o fakeNode) bool { return o.Name == p.Name })
			})
		}})
	}
	return all
}

func (m *fakeExecutor) replaceMembers(t *fakeCluster) (all []Action) {
	class := plan.Gossip
	if t.Flags.ControlPlaneTemplateNoGossip {
		class = plan.None
	}
	for _, p := range t.Members {
		if p.Class == class {
			continue
		}
		all = append(all, Action{ID: p.Name, What: "replace " + p.Name, Group: p.Group, Node: p.Name, Replaces: 1, Do: func(context.Context, func(string)) error {
			if t.Half[p.Name] == "" {
				if err := m.act("take down "+p.Name, func(t *fakeCluster) { t.Half[p.Name] = "away" }); err != nil {
					return err
				}
			}
			return m.act("replace "+p.Name, func(t *fakeCluster) {
				delete(t.Half, p.Name)
				t.Serial++
				i := slices.IndexFunc(t.Members, func(o fakeNode) bool { return o.Name == p.Name })
				t.Members[i] = fakeNode{Name: fmt.Sprintf("new-%d", t.Serial), Group: p.Group, Place: p.Place, Class: class}
				t.Replaced[p.Place]++
			})
		}})
	}
	// One that is away comes first.
	slices.SortStableFunc(all, func(a, b Action) int {
		return strings.Compare(t.Half[b.ID], t.Half[a.ID])
	})
	return all
}
