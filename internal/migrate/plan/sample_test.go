package plan_test

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// sample converts a sample cluster to the inputs of a plan.
type sample struct{ *fixture.Cluster }

func readSample(t *testing.T, name string) sample {
	t.Helper()
	return sample{fixture.Sample(t, name)}
}

// spec reads the sample's cluster and groups out of its state store.
func (s sample) spec(t *testing.T) (*cluster.Cluster, kops.Release) {
	t.Helper()
	c, err := cluster.Parse("sample", []byte(s.Manifest()))
	if err != nil {
		t.Fatal(err)
	}
	r, err := kops.ParseRelease(s.KopsVersion())
	if err != nil {
		t.Fatal(err)
	}
	return c, r
}

func (s sample) stored() plan.Stored {
	st := plan.Stored{Rendered: map[string]bool{}, Controller: cloud.No}
	none := regexp.MustCompile(`(?m)^usesNoneDNS: true$`)
	for key, text := range s.Store.Objects {
		if strings.HasSuffix(key, "/nodeupconfig.yaml") {
			st.Rendered[filepath.Base(filepath.Dir(key))] = none.MatchString(text)
		}
		if strings.Contains(key, "/dns-controller.addons.k8s.io/") && strings.TrimSpace(text) != "" {
			st.Controller = cloud.Yes
		}
	}
	return st
}

// observation is the sample as the cloud layer would report it, every instance from
// the newest template.
func (s sample) observation(t *testing.T) *cloud.Observation {
	t.Helper()
	o := &cloud.Observation{Cluster: s.Name, Cloud: cluster.AWS}
	templates := map[string]cloud.Template{}
	for _, lt := range s.LaunchTemplates {
		boot, err := bootconfig.Parse([]byte(lt.UserData))
		if err != nil {
			t.Fatalf("template %s: %v", lt.Name, err)
		}
		templates[lt.Name] = cloud.Template{ID: lt.ID, Version: "1", Hash: bootconfig.Hash([]byte(lt.UserData)), Boot: boot}
	}
	behind := map[string][]cloud.Target{}
	for _, g := range s.AutoScalingGroups {
		group := cloud.Group{
			Name: g.Tags["kops.k8s.io/instancegroup"], ID: g.Name, Role: cluster.RoleNode,
			Min: g.Min, Max: g.Max, Desired: g.Desired, Template: templates[g.LaunchTemplate],
		}
		if _, ok := g.Tags["k8s.io/role/control-plane"]; ok {
			group.Role = cluster.RoleControlPlane
		}
		for i := range g.Desired {
			id := g.Name + "-" + string(rune('0'+i))
			group.Instances = append(group.Instances, cloud.Instance{ID: id, State: "running", Generation: cloud.GenerationNew, Version: "1"})
			for _, tg := range g.TargetGroups {
				behind[tg] = append(behind[tg], cloud.Target{ID: id, Health: cloud.TargetHealthy})
			}
		}
		o.Groups = append(o.Groups, group)
	}
	for _, b := range s.LoadBalancers {
		lb := cloud.LoadBalancer{ID: b.ARN, Name: b.Name, Class: b.Type, Scheme: b.Scheme, Addresses: s.LoadBalancerIPs()}
		for _, l := range b.Listeners {
			lb.Listeners = append(lb.Listeners, cloud.Listener{Port: l.Port, Targets: behind[l.TargetGroup]})
		}
		o.LoadBalancers = append(o.LoadBalancers, lb)
	}
	for _, b := range s.ClassicLoadBalancers {
		o.LoadBalancers = append(o.LoadBalancers, cloud.LoadBalancer{Name: b.Name, Class: "classic", Scheme: b.Scheme})
	}
	for _, r := range s.Roles {
		role := cloud.Role{Name: r.Name, Kind: cloud.KindPolicy, Roles: []cluster.Role{cluster.RoleNode}, Policies: map[string]string{}}
		for name, text := range r.Inline {
			role.Policies[name] = string(text)
			if strings.HasPrefix(name, "masters.") {
				role.Roles[0] = cluster.RoleControlPlane
			}
		}
		o.Roles = append(o.Roles, role)
	}
	o.Network.Rules = []cloud.Rule{{From: cloud.PartyWorkers, To: cloud.PartyControlPlane, Protocol: "tcp", Low: 2382, High: 4000}}
	return o
}

func TestEachSampleHasAPlanOrTheRightRefusal(t *testing.T) {
	for _, test := range []struct {
		sample string
		ask    plan.Options
		want   string // steps, or "refused: " and how the reason begins
		max    int    // replacements per worker
	}{
		{"gossip-1.35", plan.Options{}, "expose prove keep-dns-controller add-policy set-none update-workers canary roll-workers update-control-plane remove-policy remove-dns-controller roll-control-plane scrub", 1},
		{"gossip-1.35", plan.Options{NoTemporaryChanges: true}, "expose prove update-workers-held canary roll-workers set-none update-control-plane canary roll-workers roll-control-plane remove-dns-controller scrub", 2},
		{"gossip-1.35", plan.Options{To: cluster.Hybrid}, "expose prove add-policy update-control-plane canary roll-workers remove-policy", 1},
		{"gossip-1.35-classic-lb", plan.Options{}, "make-balancer expose prove keep-dns-controller add-policy set-none update-workers canary roll-workers update-control-plane remove-policy remove-dns-controller roll-control-plane scrub drop-classic", 1},
		{"gossip-1.35-classic-lb", plan.Options{Endpoints: plan.Addresses}, "make-balancer hold-addresses serve prove keep-dns-controller add-policy set-none add-agent update-workers canary roll-workers update-control-plane remove-policy remove-dns-controller roll-control-plane scrub drop-classic", 1},
		{"gossip-1.35-no-lb", plan.Options{}, "refused: the cluster has no load balancer that workers could use", 0},
		{"gossip-1.35-no-lb", plan.Options{Endpoints: plan.Addresses}, "hold-addresses serve prove keep-dns-controller add-policy set-none add-agent update-workers canary roll-workers update-control-plane remove-policy remove-dns-controller roll-control-plane scrub", 1},
		{"gossip-1.35-no-lb", plan.Options{CreateBalancer: true}, "make-balancer expose prove keep-dns-controller add-policy set-none update-workers canary roll-workers update-control-plane remove-policy remove-dns-controller roll-control-plane scrub", 1},
		{"hybrid-1.36", plan.Options{}, "prove set-none update-control-plane canary roll-workers roll-control-plane remove-dns-controller scrub", 1},
		{"hybrid-1.36", plan.Options{To: cluster.Hybrid}, "", 0},
		{"hybrid-1.36", plan.Options{To: cluster.Gossip}, "refused: gossip needs cloud permissions that the workers do not have", 0},
		{"hybrid-1.36-empty-endpoints", plan.Options{}, "prove set-none update-control-plane canary roll-workers roll-control-plane remove-dns-controller scrub", 1},
		{"none-1.36", plan.Options{}, "", 0},
	} {
		t.Run(test.sample+" "+string(test.ask.To)+string(test.ask.Endpoints), func(t *testing.T) {
			s := readSample(t, test.sample)
			c, r := s.spec(t)
			p, err := problem.FromObservation(c, r, s.stored(), s.observation(t), test.ask)
			if err != nil {
				t.Fatal(err)
			}
			if len(p.Starts) != 1 {
				t.Errorf("%d starts; the sample leaves nothing open: %+v", len(p.Starts), p.Starts)
			}
			pl := plan.MustFind(t, &p)
			checkHeadline(t, plan.NewFile(pl, nil))
			got := strings.Join(plan.StepNames(pl), " ")
			if pl.Refused != nil {
				got = "refused: " + pl.Refused.Why
			}
			if got != test.want && !(strings.HasPrefix(test.want, "refused: ") && strings.HasPrefix(got, test.want)) {
				t.Errorf("got  %s\nwant %s", got, test.want)
			}
			if pl.Replaced.MaxPerWorker != test.max {
				t.Errorf("each worker is replaced %d times, want %d", pl.Replaced.MaxPerWorker, test.max)
			}
		})
	}
}

// No plan leaves external clients without the load balancer that they had, whatever the options. This checks the states
// directly, independently of the invariant.
func TestNoPlanTakesThePeoplesLastAddress(t *testing.T) {
	for _, name := range []string{"gossip-1.35", "gossip-1.35-classic-lb", "gossip-1.35-no-lb", "hybrid-1.36", "hybrid-1.36-empty-endpoints", "none-1.36"} {
		s := readSample(t, name)
		c, r := s.spec(t)
		for _, endpoints := range []plan.Endpoints{plan.Balancer, plan.Addresses} {
			for _, via := range plan.Executors() {
				t.Run(fmt.Sprintf("%s %s via %s", name, endpoints, via), func(t *testing.T) {
					p, err := problem.FromObservation(c, r, s.stored(), s.observation(t), plan.Options{Endpoints: endpoints, Via: via})
					if err != nil {
						t.Fatal(err)
					}
					pl := plan.MustFind(t, &p)
					checkHeadline(t, plan.NewFile(pl, nil))
					for i, step := range pl.Steps {
						was, _ := plan.CarriedOut(t, pl, i)
						is, _ := plan.CarriedOut(t, pl, i+1)
						if (was.ClassicLBExists || was.NLBExists && was.NLBServesAPI) && !is.ClassicLBExists && !(is.NLBExists && is.NLBServesAPI) {
							t.Errorf("step %d (%s) leaves external clients without an address: %s", step.Number, step.ID, is)
						}
					}
				})
			}
		}
	}
}

func TestAClassicLoadBalancerWithoutTargetsServesNobody(t *testing.T) {
	for name, tt := range map[string]struct {
		targets []cloud.Target
		want    bool
	}{
		"with one that answers":             {[]cloud.Target{{ID: "i-1", Health: cloud.TargetHealthy}}, true},
		"with one that does not answer now": {[]cloud.Target{{ID: "i-1", Health: cloud.TargetUnhealthy}}, true},
		"with none":                         {[]cloud.Target{}, false},
		"where nobody could look":           {nil, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := readSample(t, "gossip-1.35-classic-lb")
			c, r := s.spec(t)
			o := s.observation(t)
			for i := range o.LoadBalancers {
				o.LoadBalancers[i].Listeners = []cloud.Listener{{Port: 443, Targets: tt.targets}}
			}
			p, err := problem.FromObservation(c, r, s.stored(), o, plan.Options{})
			if err != nil {
				t.Fatal(err)
			}
			if got := p.Starts[0].State; !got.ClassicLBExists || plan.ServesExternalClients(got) != tt.want {
				t.Errorf("external clients are served: %v, want %v, by %s", plan.ServesExternalClients(got), tt.want, got)
			}
		})
	}
}
