package kopsexec_test

import (
	"cmp"
	"context"
	"io"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/migrate/executor/step/dnscontroller"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/testing/awstest"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/internal/testing/kubetest"
)

// fakeSetup returns the cluster lyra on an in-process fake AWS: three control-plane nodes and two workers, with kOps
// 1.35 and gossip. change may alter the API's load balancer, and balancer its spec.
func fakeSetup(t *testing.T, change func(*kopstest.FakeState), balancer string) (*setup, kopstest.FakeAWS) {
	t.Helper()
	s, p := setupWithoutBoots(t, &mem.Store{Name: "kops-state"}, change, balancer)
	s.poll = time.Second
	s.boot(time.Second)
	return s, p
}

// setupWithoutBoots is the same, with its state in a store and without machines that boot.
func setupWithoutBoots(t *testing.T, st store.Store, change func(*kopstest.FakeState), balancer string) (*setup, kopstest.FakeAWS) {
	t.Helper()
	const name = "lyra.k8s.local"
	layout := store.Paths(name)
	for key, text := range map[string]string{
		layout.Config(): strings.Replace(lyra, networkSpec, cmp.Or(balancer, networkSpec), 1), layout.Group("control-plane-a"): instanceGroup("control-plane-a", "Master"), layout.Group("nodes-a"): instanceGroup("nodes-a", "Node"),
	} {
		if _, err := st.Put(t.Context(), key, []byte(text), store.Absent); err != nil {
			t.Fatal(err)
		}
	}
	p := kopstest.FakeAWS{Store: st}
	state := kopstest.FakeState{
		Cluster: name,
		Groups: []kopstest.FakeGroup{
			{Name: "control-plane-a", ID: "control-plane-a.masters." + name, Role: cluster.RoleControlPlane, First: 1, Balancers: []string{"api-lyra"}},
			{Name: "nodes-a", ID: "nodes-a." + name, Role: cluster.RoleNode, First: 1},
		},
		Balancers: []kopstest.FakeBalancer{{Name: "api-lyra", Class: "network", Ports: []int{443}, Addrs: []netip.Addr{netip.MustParseAddr(awstest.BalancerAddress)}}},
		Roles: []cloud.Role{
			{Name: "masters." + name, Roles: []cluster.Role{cluster.RoleControlPlane}, Kind: cloud.KindPolicy, Policies: map[string]string{
				"masters." + name: `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"}]}`}},
			{Name: "nodes." + name, Roles: []cluster.Role{cluster.RoleNode}, Kind: cloud.KindPolicy, Policies: map[string]string{}},
		},
	}
	for n, u := range []awstest.UserData{members, workers} {
		u.Cluster = name
		state.Groups[n].Versions = []string{u.String()}
	}
	if change != nil {
		change(&state)
	}
	s := &setup{t: t, name: name, store: st, provider: p, operator: p, kube: kubetest.New(), mesh: &fakeMesh{}}
	s.find = func(version string) *kopsbin.Kops {
		k := kopstest.Kops{Version: version, Store: st, Open: func(context.Context, string) (kopstest.Site, error) { return p, nil }}
		return &kopsbin.Kops{Path: "kops", Version: version, State: st.URL(), Start: func(ctx context.Context, args []string, out io.Writer) error {
			return k.Run(ctx, args, out)
		}}
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(p.Put(t.Context(), state))
	must(s.find("1.35.2").Run(t.Context(), []string{"update", "cluster", "--name", name, "--create-kube-config=false", "--yes"}, func(string) {}))
	for n, g := range state.Groups {
		must(p.Change(t.Context(), func(s *kopstest.FakeState) error { // what was before the first update is no version to go back to
			s.Groups[n].First, s.Groups[n].Versions = 1, s.Groups[n].Versions[len(s.Groups[n].Versions)-1:]
			return nil
		}))
		must(p.Resize(t.Context(), g.Name, 3-n))
	}
	return s, p
}

// release approves every step of a plan, in every pass.
func (s *setup) release(f plan.File) {
	s.t.Helper()
	err := runstate.UpdateControl(s.t.Context(), s.store, s.name, runstate.RunID(f), func(c *runstate.Control) {
		for pass := 1; pass < 9; pass++ {
			for _, step := range f.Steps {
				c.Approvals = append(c.Approvals, runstate.StoredApproval{Pass: pass, Step: journal.StepKey(step), By: "test"})
			}
		}
	})
	if err != nil {
		s.t.Fatal(err)
	}
	s.answerAboutBackups(f)
}

// ids are the steps of a plan.
func ids(steps []plan.Planned) string {
	var all []string
	for _, s := range steps {
		all = append(all, string(s.ID))
	}
	return strings.Join(all, " ")
}

// remains is what a migration leaves behind, without what differs by chance:
// which instance is which, and when.
type remains struct {
	Groups    []kopstest.FakeGroup
	Instances []kopstest.FakeInstance
	Balancers []kopstest.FakeBalancer
	Roles     []cloud.Role
	Rules     []cloud.Rule
	Launched  int // instances ever
	Store     map[string]string
	Cordoned  []string
	Evicted   int
	Restarts  int
	Left      int  // pods of ours
	Outdated  int  // instances
	Kept      bool // dns-controller, wholly or in part
}

func (s *setup) remains(p kopstest.FakeAWS) remains {
	s.t.Helper()
	state, err := p.Read(s.t.Context())
	if err != nil {
		s.t.Fatal(err)
	}
	r := remains{
		Groups: state.Groups, Balancers: state.Balancers, Roles: state.Roles, Rules: state.Rules, Launched: state.Launched,
		Store: map[string]string{}, Evicted: len(s.kube.Evicted()), Restarts: s.kube.Restarts("dns-controller"), Left: len(s.kube.Pods("muster-")),
	}
	for _, i := range state.Instances {
		i.ID = ""
		r.Instances = append(r.Instances, i)
	}
	slices.SortFunc(r.Instances, func(a, b kopstest.FakeInstance) int { return strings.Compare(a.Group, b.Group) })
	keys, err := s.store.List(s.t.Context(), s.name)
	if err != nil {
		s.t.Fatal(err)
	}
	for _, key := range keys {
		if strings.Contains(key, "/muster/") && !strings.HasSuffix(key, "bridge.json") {
			continue
		}
		o, err := s.store.Get(s.t.Context(), key)
		if err != nil {
			s.t.Fatal(err)
		}
		r.Store[key] = string(o.Data)
	}
	for _, name := range s.kube.Nodes() {
		if s.kube.Node(name).Spec.Unschedulable {
			r.Cordoned = append(r.Cordoned, name)
		}
	}
	r.Outdated = generations(s.see().Cloud)[cloud.GenerationOld]
	r.Kept = s.dnsController().HasAnnotation()
	return r
}

func (s *setup) dnsController() dnscontroller.Status {
	s.t.Helper()
	status, err := dnscontroller.Observe(s.t.Context(), s.kube.Client(s.t))
	if err != nil {
		s.t.Fatal(err)
	}
	return status
}
