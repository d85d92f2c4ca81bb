package kopsexec_test

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/executor/step/floatingip"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/kopshook"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// floatingIPCloud is a fake AWS in which a control-plane node has its group's floating IP while the DaemonSet exists,
// or if it was launched with the floating IP service.
type floatingIPCloud struct {
	kopstest.FakeAWS
	daemonSet func(context.Context) bool
	broken    atomic.Bool // nodes of a later template take no address
}

func (*floatingIPCloud) Reserve(_ context.Context, group, _ string) (cloud.Reservation, error) {
	return cloud.Reservation{Addr: netip.AddrFrom4([4]byte{10, 9, group[len(group)-1], 254}), Partition: "aws", Region: "us-east-1", Subnet: "subnet-" + group}, nil
}

func (h *floatingIPCloud) Observe(ctx context.Context) (*cloud.Observation, error) {
	o, err := h.FakeAWS.Observe(ctx)
	if err != nil {
		return nil, err
	}
	pods := h.daemonSet(ctx)
	for _, g := range o.Groups {
		for n, i := range g.Instances {
			if later := i.Version != "1"; g.Role == cluster.RoleControlPlane && (pods || later) && !(later && h.broken.Load()) {
				r, _ := h.Reserve(ctx, g.Name, i.ID)
				g.Instances[n].FloatingIPs = []netip.Addr{r.Addr}
			}
		}
	}
	return o, nil
}

// editObject replaces a text in an object of the cluster, or makes the object.
func (s *setup) editObject(key, old, text string) {
	s.t.Helper()
	_, err := store.Update(s.t.Context(), s.store, s.name+"/"+key, func(data []byte) ([]byte, error) {
		return []byte(strings.Replace(string(data), old, text, 1)), nil
	})
	if err != nil {
		s.t.Fatal(err)
	}
}

// listSetup is lyra without a load balancer, and with a group and a subnet for each of its three control-plane nodes.
func listSetup(t *testing.T) (*setup, *floatingIPCloud) {
	s, p := setupWithoutBoots(t, &mem.Store{Name: "kops-state"}, func(s *kopstest.FakeState) { s.Balancers = nil }, "")
	s.editObject("config", "    loadBalancer:\n      class: Network\n      type: Public\n", "    dns: {}\n")
	s.editObject("instancegroup/control-plane-a", "  maxSize: 3\n  minSize: 2\n", "")
	config, err := s.store.Get(t.Context(), store.Paths(s.name).NodeConfig("control-plane", "control-plane-a"))
	if err != nil {
		t.Fatal(err)
	}
	for n, zone := range []string{"b", "c"} {
		name := "control-plane-" + zone
		s.editObject("config", "  subnets:\n", fmt.Sprintf("  subnets:\n  - {name: %s, cidr: 10.9.%d.0/24, type: Public, zone: us-east-1%[1]s}\n", zone, zone[0]))
		s.editObject("instancegroup/"+name, "", strings.NewReplacer("  maxSize: 3\n  minSize: 2\n", "", "us-east-1a", zone).Replace(instanceGroup(name, "Master")))
		s.editObject("igconfig/control-plane/"+name+"/nodeupconfig.yaml", "", string(config.Data))
		err := p.Change(t.Context(), func(s *kopstest.FakeState) error {
			s.Groups[0].Size = 1
			g := s.Groups[0]
			g.Name, g.ID, g.Versions = name, name, []string{strings.ReplaceAll(g.Versions[0], g.Name, name)}
			s.Groups, s.Instances[n].Group, s.Instances[n].UserData = append(s.Groups, g), name, g.Versions[0]
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	sets := s.kube.Client(t).AppsV1().DaemonSets(metav1.NamespaceSystem)
	h := &floatingIPCloud{FakeAWS: p, daemonSet: func(ctx context.Context) bool {
		_, err := sets.Get(ctx, "muster-address", metav1.GetOptions{})
		return err == nil
	}}
	s.provider, s.poll, s.roles = h, 10*time.Second, &roleKeeper{api: s.kube, writers: map[string][]string{}}
	s.list = floatingip.Config{Subnets: h, Image: "muster-agent", Agent: kopshook.Config{URL: "https://example.com/muster-agent", SHA256: strings.Repeat("0", 64)}}
	s.boot(s.poll)
	return s, h
}

func (s *setup) planList() plan.File {
	f := s.planFor(plan.Options{Endpoints: plan.Addresses})
	s.release(f)
	return f
}

func TestWithoutALoadBalancerMusterNamesAFloatingIPAndNoTargets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := listSetup(t)
		f := s.planList()
		s.runPass(f, reconcile.Config{Gates: s.until(f, numberOf(f, plan.StepServe))}, nil)
		advice := strings.Join(s.executor(f, nil).AdviseApproval(t.Context(), plan.Planned{ID: plan.StepRollControlPlane}), "\n")
		if want := "server to https://10.9.97.254 and its tls-server-name to api.internal.lyra.k8s.local"; !strings.Contains(advice, want) {
			t.Errorf("the approval of the control plane lacks %q:\n%s", want, advice)
		}
		if got := s.see().DescribeControlPlane(t.Context(), nil)[0].String(); !strings.HasSuffix(got, " is running") {
			t.Errorf("an outage would show: %s", got)
		}
	})
}

func TestAClusterGoesAlongAList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, h := listSetup(t)
		r, progress := s.runPass(s.planList(), reconcile.Config{}, nil)
		if r.Ended != runstate.EndedDone || len(replacedBy(progress)) != 5 || h.daemonSet(t.Context()) {
			t.Fatalf("%+v, replaced %v\n%s", r, replacedBy(progress), progress)
		}
		list := []string{"10.9.97.254", "10.9.98.254", "10.9.99.254"}
		if got := s.group("nodes-a").Template.Boot.APIServerIPs; !slices.Equal(got, list) {
			t.Errorf("workers boot with %v", got)
		}
		if before, _, _ := strings.Cut(progress.String(), "update-workers"); !strings.Contains(before, "dns-controller is available and protected from pruning: pass") {
			t.Errorf("dns-controller was not kept\n%s", progress)
		}
		if again := s.plan(cluster.None); len(again.Steps) > 0 {
			t.Errorf("left to do: %s", ids(again.Steps))
		}
	})
}

func TestANodeThatDoesNotTakeItsAddressStopsTheRoll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, h := listSetup(t)
		h.broken.Store(true)
		r, progress := s.runPass(s.planList(), reconcile.Config{}, nil)
		if !strings.Contains(r.Why, "does not have its floating IP 10.9.97.254") || len(replacedBy(progress)) != 3 {
			t.Errorf("%+v, replaced %v; want both workers and one more\n%s", r, replacedBy(progress), progress)
		}
	})
}

func TestWhatCannotGoAlongAListIsRefusedFirst(t *testing.T) {
	for want, edit := range map[string][3]string{
		"floating IP to a pod":    {"config", "  subnets:", "  networking: {amazonvpc: {}}\n  subnets:"},
		"one subnet of its own":   {"instancegroup/control-plane-c", "- c", "- b"},
		"has its own iam.profile": {"instancegroup/control-plane-c", "  role:", "  iam: {profile: 'arn:aws:iam::123456789012:instance-profile/company'}\n  role:"},
		`"muster-agent" that`:     {"instancegroup/nodes-a", "  role:", "  hooks: [{name: muster-agent}]\n  role:"},
		`"muster-address" that`:   {"config", "  subnets:", "  hooks: [{name: muster-address}]\n  subnets:"},
		"is Flatcar":              {"instancegroup/nodes-a", "  role:", "  image: flatcar-stable\n  role:"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, _ := listSetup(t)
			f := s.planList()
			s.editObject(edit[0], edit[1], edit[2])
			if _, err := s.executor(f, nil).Actions(t.Context(), f.Steps[0]); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		})
	}
}
