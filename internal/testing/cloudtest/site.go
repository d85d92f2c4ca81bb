package cloudtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/kops"
)

// Site is a golden cluster that lives: a state store, the cloud's API, and a kOps that changes both. What it knows of kOps is
// written from kOps's source, apart from the product's tables. It is safe for concurrent use.
type Site struct {
	Golden
	Store store.Store

	mu        sync.Mutex       // guards what follows
	applied   *cluster.Cluster // the spec of the last update
	version   string           // of its kOps
	templates map[string][]*rendering
	machines  []*machine
	api       http.Handler // nil after a change
	made      int          // machines, ever
	targeted  bool         // Terraform applies, and not kOps
}

// machine is a machine of a site.
type machine struct {
	*rendering
	n, slot    int // among all that were ever made, and among those of its group that live
	addr       string
	created    time.Time
	generation string // of the cluster's spec
	marked     bool   // as needing an update
	booted     bool
	stopped    bool
}

// Build returns the cluster as a version of kOps makes it.
func (g Golden) Build(t testing.TB, version string) *Site {
	t.Helper()
	s := &Site{Golden: g, Store: &mem.Store{Name: "state"}, templates: map[string][]*rendering{}}
	groups := g.Spec.Groups
	for document := range strings.SplitSeq(string(g.Manifest), "\n---\n") {
		key := "config"
		if !strings.Contains(document, "kind: Cluster\n") {
			key, groups = "instancegroup/"+groups[0].Name, groups[1:]
		}
		if err := s.put(t.Context(), key, document); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.update(t.Context(), version); err != nil {
		t.Fatal(err)
	}
	for _, etcd := range []string{"main", "events"} { // as etcd-manager does when it has created the etcd cluster
		if err := s.put(t.Context(), "backups/etcd/"+etcd+"/control/etcd-cluster-created", "{}"); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// put writes an object unless it is there as it should be, as kOps does.
func (s *Site) put(ctx context.Context, key, text string) error {
	key = s.Spec.Name + "/" + key
	if o, err := s.Store.Get(ctx, key); err == nil && string(o.Data) == text {
		return nil
	}
	_, err := s.Store.Put(ctx, key, []byte(text), store.Any)
	return err
}

// ServeHTTP answers as the cloud's API does.
func (s *Site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.api == nil {
		s.api = map[cluster.Cloud]func() http.Handler{
			cluster.AWS: s.aws, cluster.Azure: s.azure, cluster.DigitalOcean: s.digitalOcean, cluster.GCE: s.gce,
			cluster.Hetzner: s.hetzner, cluster.OpenStack: s.openStack, cluster.Scaleway: s.scaleway,
		}[s.Spec.Cloud]()
	}
	s.api.ServeHTTP(w, r)
}

// RoundTrip is ServeHTTP without a network.
func (s *Site) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)
	response := w.Result()
	response.Request = r
	return response, nil
}

func (s *Site) on(clouds ...cluster.Cloud) bool { return slices.Contains(clouds, s.Spec.Cloud) }

// template returns what the next machine of a group is made from.
func (s *Site) template(group string) *rendering {
	return s.templates[group][len(s.templates[group])-1]
}

func (s *Site) of(group string) []*machine {
	return slices.DeleteFunc(slices.Clone(s.machines), func(m *machine) bool { return m.group.Name != group })
}

func (s *Site) controlPlane() []*machine {
	return slices.DeleteFunc(slices.Clone(s.machines), func(m *machine) bool { return m.group.Role != cluster.RoleControlPlane })
}

// fill makes the machines that a group lacks.
func (s *Site) fill(g cluster.Group) {
	for slot := range g.MinSize {
		if slices.ContainsFunc(s.of(g.Name), func(m *machine) bool { return m.slot == slot }) {
			continue
		}
		m := &machine{rendering: s.template(g.Name), n: s.made, slot: slot, addr: addr(s.made), created: time.Now(), generation: cmp.Or(s.applied.Generation, "0")}
		if s.on(cluster.OpenStack) {
			m.addr = s.port(g.Name, slot)
		}
		s.machines = append(s.machines, m)
		s.made++
	}
}

// port returns the address of a port of OpenStack, which outlasts its server.
func (s *Site) port(group string, slot int) string {
	return fmt.Sprintf("192.168.%d.%d", slices.IndexFunc(s.Spec.Groups, func(g cluster.Group) bool { return g.Name == group }), 10+slot)
}

// name returns the name of a machine's node.
func (s *Site) name(m *machine) string {
	switch s.Spec.Cloud {
	case cluster.GCE, cluster.Scaleway:
		return fmt.Sprintf("%s-%d", m.group.Name, m.slot)
	case cluster.DigitalOcean:
		return s.id(m) // droplets of a group share their name
	}
	return fmt.Sprintf("%s-%06d", m.group.Name, m.n)
}

// id returns what kOps knows a machine by: see GetCloudGroups of each cloud.
func (s *Site) id(m *machine) string {
	switch s.Spec.Cloud {
	case cluster.GCE:
		return googleZone + "/instances/" + s.name(m)
	case cluster.Azure:
		return fmt.Sprintf("%s_%d", s.resourceOf(m.group).text("name"), m.n)
	case cluster.OpenStack, cluster.Scaleway:
		return fmt.Sprintf("11111111-0000-4000-8000-%012d", m.n)
	}
	return fmt.Sprint(7001 + m.n)
}

// bootTime is how long a machine takes to become a node.
const bootTime = time.Minute

// Boot returns why the machine of a node does not register now. Each does so once.
func (s *Site) Boot(node string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := slices.IndexFunc(s.machines, func(m *machine) bool { return s.name(m) == node })
	if at < 0 {
		return errors.New("it is gone")
	}
	switch m := s.machines[at]; {
	case m.booted || m.stopped || time.Since(m.created) < bootTime:
		return errors.New("its kubelet is not starting")
	case m.config != s.template(m.group.Name).config:
		return errors.New("nodeup refuses the node configuration")
	case !s.hasPath(m):
		return errors.New("it finds no control plane")
	default:
		m.booted = true
		return nil
	}
}

// Stop shuts the machine of a node down, and leaves it there.
func (s *Site) Stop(node string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.api = nil
	for _, m := range s.machines {
		m.stopped = m.stopped || s.name(m) == node
	}
}

// state returns one of a cloud's two words for a machine.
func (m *machine) state(running, stopped string) string {
	if m.stopped {
		return stopped
	}
	return running
}

// hasPath reports whether a machine that boots finds the control plane, once one of that is up.
func (s *Site) hasPath(m *machine) bool {
	switch {
	case m.group.Role != cluster.RoleNode:
		return true
	case !m.served:
		// kOps 1.36 gives it no credentials to find seeds with, and None takes dns-controller away.
		return !since136(m.version) && !s.applied.UsesNoneDNS() && !slices.ContainsFunc(s.controlPlane(), func(c *machine) bool { return c.none })
	case s.on(cluster.Azure) && since136(s.version) && !slices.ContainsFunc(s.controlPlane(), func(c *machine) bool { return since136(c.version) }):
		return false // none passes the load balancer's check
	}
	return len(m.addresses) > 0
}

// Census counts the workers that have no path to the control plane, and the machines that were made for gossip or hybrid.
func (s *Site) Census() (stranded, gossiping int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range s.machines {
		if !s.hasPath(m) {
			stranded++
		}
		if !m.none && m.group.Role != cluster.RoleBastion {
			gossiping++
		}
	}
	return stranded, gossiping
}

// Outdated counts the machines of a group that were made from something else than the next would be.
func (s *Site) Outdated(group string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(slices.DeleteFunc(s.of(group), func(m *machine) bool { return m.userData == s.template(group).userData }))
}

// Inside returns what there is, as seen from within: machines by the names of their nodes, and where both ports answer.
func (s *Site) Inside() *cloud.Observation {
	s.mu.Lock()
	defer s.mu.Unlock()
	up := []cloud.Target{{Health: cloud.TargetHealthy}}
	lb := cloud.LoadBalancer{Listeners: []cloud.Listener{{Port: 443, Targets: up}, {Port: kops.ControllerPort, Targets: up}}}
	for _, a := range s.addresses() {
		lb.Addresses = append(lb.Addresses, netip.MustParseAddr(a))
	}
	o := &cloud.Observation{LoadBalancers: []cloud.LoadBalancer{lb}}
	for _, g := range s.applied.Groups {
		if g.Role == cluster.RoleBastion {
			continue // no node
		}
		group := cloud.Group{Name: g.Name, Role: g.Role}
		for _, m := range s.of(g.Name) {
			group.Instances = append(group.Instances, cloud.Instance{ID: s.name(m), Link: s.id(m), State: m.state("running", "stopped"), Addr: netip.MustParseAddr(m.addr)})
		}
		o.Groups = append(o.Groups, group)
	}
	return o
}
