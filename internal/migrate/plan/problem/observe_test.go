package problem

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/show/explain"
)

const lyra = `apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata: {name: lyra.k8s.local}
spec:
  api: {loadBalancer: {class: Network, type: Public}}
  cloudProvider: aws
  networkCIDR: 10.80.0.0/16
  subnets: [{cidr: 10.80.0.0/19, name: a, type: Public, zone: us-east-1a}]
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: masters}
spec: {role: Master, minSize: 1, maxSize: 1, subnets: [a]}
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: nodes}
spec: {role: Node, minSize: 2, maxSize: 4, subnets: [a]}
`

func mustFind(t *testing.T, p *plan.Problem) plan.Plan {
	t.Helper()
	pl, err := plan.Find(t.Context(), *p)
	if err != nil {
		t.Fatal(err)
	}
	return pl
}

func mustPlan(t *testing.T, p *plan.Problem) plan.Plan {
	t.Helper()
	pl := mustFind(t, p)
	if pl.Refused != nil {
		t.Fatalf("refused: %s", pl.Refused.Why)
	}
	return pl
}

func lyraSpec(t *testing.T, edit ...string) *cluster.Cluster {
	t.Helper()
	c, err := cluster.Parse("lyra.yaml", []byte(strings.NewReplacer(edit...).Replace(lyra)))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// asNone is the edit that makes lyra a cluster whose spec asks for None.
var asNone = []string{"  networkCIDR", "  topology: {dns: {type: None}}\n  networkCIDR"}

var (
	bootGossip    = &cloud.BootConfig{ConfigBase: "s3://state/lyra.k8s.local", KopsVersion: "1.35.2"}
	bootAddresses = &cloud.BootConfig{Servers: []string{"https://10.80.0.9:3988/"}, APIServerIPs: []string{"10.80.0.9"}}
	bootName      = &cloud.BootConfig{Servers: []string{"https://kops-controller.internal.lyra.k8s.local:3988/"}}
)

// lyraSeen is a complete observation of lyra: everything gossips.
func lyraSeen() (*cloud.Observation, plan.Stored) {
	instance := func(id string) cloud.Instance {
		return cloud.Instance{ID: id, State: "running", Generation: cloud.GenerationNew}
	}
	healthy := []cloud.Target{{ID: "m1", Health: cloud.TargetHealthy}}
	return &cloud.Observation{
		Cluster: "lyra.k8s.local", Cloud: cluster.AWS,
		Groups: []cloud.Group{
			{Name: "masters", Role: cluster.RoleControlPlane, Template: cloud.Template{Version: "1", Boot: bootGossip}, Instances: []cloud.Instance{instance("m1")}},
			{Name: "nodes", Role: cluster.RoleNode, Template: cloud.Template{Version: "1", Boot: bootGossip}, Instances: []cloud.Instance{instance("w1"), instance("w2")}},
		},
		LoadBalancers: []cloud.LoadBalancer{{
			Name: "api", Class: "network", Addresses: []netip.Addr{netip.MustParseAddr("10.80.0.9"), netip.MustParseAddr("10.80.32.9"), netip.MustParseAddr("198.51.100.7")},
			Listeners: []cloud.Listener{{Port: 443, Targets: healthy}},
		}},
		Network: cloud.Network{Rules: []cloud.Rule{{From: cloud.PartyWorkers, To: cloud.PartyControlPlane, Protocol: "all", High: 65535}}},
		Roles: []cloud.Role{{Name: "nodes.lyra.k8s.local", Roles: []cluster.Role{cluster.RoleNode}, Kind: cloud.KindPolicy, Policies: map[string]string{"nodes": `{
				"Version": "2012-10-17", "Statement": [
				{"Effect": "Allow", "Action": ["ec2:DescribeInstances", "kms:GenerateRandom"], "Resource": "*"},
				{"Effect": "Allow", "Action": "s3:Get*", "Resource": "arn:aws:s3:::state/lyra.k8s.local/igconfig/node/*"}]}`}}, {
			Name: "masters.lyra.k8s.local", Roles: []cluster.Role{cluster.RoleControlPlane}, Kind: cloud.KindPolicy,
			Policies: map[string]string{"masters": `{"Statement": {"Effect": "Allow", "Action": "kms:GenerateRandom", "Resource": "*"}}`},
		}},
	}, plan.Stored{
		Rendered:   map[string]bool{"masters": false, "nodes": false},
		Controller: cloud.Yes,
	}
}

// takeRandomness takes from the workers' role what kOps 1.36 no longer grants.
func takeRandomness(o *cloud.Observation) {
	o.Roles[0].Policies["nodes"] = strings.Replace(o.Roles[0].Policies["nodes"], `, "kms:GenerateRandom"`, "", 1)
}

func TestFromObservation(t *testing.T) {
	seen := plan.State{
		ControlPlane: plan.ControlPlaneNodes{GossipKnown: 1}, WorkerTemplates: plan.ClassSet(plan.Gossip), RunningWorkers: plan.ClassSet(plan.Gossip),
		NLBExists: true, NLBServesAPI: true, WorkersCanListInstances: true, DNSControllerDeployed: true, GossipPortsOpen: true, ControlPlaneOldNodeup: true,
	}
	state := func(change func(s *plan.State)) plan.State {
		s := seen
		change(&s)
		return s
	}
	for name, test := range map[string]struct {
		spec   []string
		change func(o *cloud.Observation, s *plan.Stored)
		want   []plan.State
	}{
		"everything seen is one state": {want: []plan.State{seen}},
		"a half-rolled group has both classes": {
			change: func(o *cloud.Observation, _ *plan.Stored) {
				g := &o.Groups[1]
				g.Template = cloud.Template{Version: "2", Older: 1, Boot: bootAddresses}
				g.Instances[0].Generation, g.Instances[0].Boot = cloud.GenerationOld, bootGossip
				o.LoadBalancers[0].Listeners = append(o.LoadBalancers[0].Listeners, cloud.Listener{Port: 3988, Targets: o.LoadBalancers[0].Listeners[0].Targets})
			},
			want: []plan.State{state(func(s *plan.State) {
				s.WorkerTemplates, s.RunningWorkers, s.NLBServesKopsController, s.OldTemplateVersionsExist = plan.ClassSet(plan.Hybrid), plan.ClassSet(plan.Gossip, plan.Hybrid), true, true
			})},
		},
		"another image does not change what a node is": {
			spec: []string{"type: Private", "type: None"},
			change: func(o *cloud.Observation, s *plan.Stored) {
				s.Rendered["nodes"], s.Controller = true, cloud.No
				booted := *bootAddresses
				booted.ConfigHash = "bm9uZQ=="
				g := &o.Groups[1]
				g.Template = cloud.Template{Version: "2", Older: 1, Boot: &booted}
				g.Instances[0].Generation, g.Instances[0].Boot = cloud.GenerationOld, &booted
			},
			want: []plan.State{state(func(s *plan.State) {
				s.SpecDNSNone, s.WorkerTemplates, s.RunningWorkers, s.OldTemplateVersionsExist, s.DNSControllerDeployed = true, plan.ClassSet(plan.None), plan.ClassSet(plan.None), true, false
			})},
		},
		"a name that nothing resolves": {
			change: func(o *cloud.Observation, _ *plan.Stored) {
				o.Groups[1].Template.Boot = bootName
				for i := range o.Groups[1].Instances {
					o.Groups[1].Instances[i].Generation, o.Groups[1].Instances[i].Boot = cloud.GenerationOld, bootGossip
				}
			},
			want: []plan.State{state(func(s *plan.State) { s.WorkerTemplates = plan.ClassSet(plan.Unresolved) })},
		},
		"an instance of unknown birth may be anything": {
			change: func(o *cloud.Observation, _ *plan.Stored) {
				o.Groups[1].Instances[0].Generation = cloud.GenerationUnknown
			},
			want: []plan.State{state(func(s *plan.State) { s.RunningWorkers = plan.ClassSet(plan.Gossip, plan.Hybrid) })},
		},
		"a template that could not be read is each of three": {
			change: func(o *cloud.Observation, _ *plan.Stored) {
				o.Groups[1].Template.Boot = nil
				for i := range o.Groups[1].Instances {
					o.Groups[1].Instances[i].Generation, o.Groups[1].Instances[i].Boot = cloud.GenerationOld, bootGossip
				}
			},
			want: []plan.State{seen, state(func(s *plan.State) { s.WorkerTemplates = plan.ClassSet(plan.Unresolved) }), state(func(s *plan.State) { s.WorkerTemplates = plan.ClassSet(plan.Hybrid) })},
		},
		"target health that could not be read is both": {
			change: func(o *cloud.Observation, _ *plan.Stored) { o.LoadBalancers[0].Listeners[0].Targets = nil },
			want:   []plan.State{seen, state(func(s *plan.State) { s.NLBServesAPI = false })},
		},
		"a target that is unhealthy is not served": {
			change: func(o *cloud.Observation, _ *plan.Stored) {
				o.LoadBalancers[0].Listeners[0].Targets = []cloud.Target{{Health: cloud.TargetUnhealthy}}
			},
			want: []plan.State{state(func(s *plan.State) { s.NLBServesAPI = false })},
		},
		"a role that could not be read is both": {
			change: func(o *cloud.Observation, _ *plan.Stored) { o.Roles = o.Roles[1:] },
			want:   []plan.State{seen, state(func(s *plan.State) { s.WorkersCanListInstances = false })},
		},
		"a control plane's role that could not be read is both": {
			change: func(o *cloud.Observation, _ *plan.Stored) { o.Roles = o.Roles[:1] },
			want:   []plan.State{seen, state(func(s *plan.State) { s.ControlPlaneRoleLacksRandom = true })},
		},
		"a control plane's role without kms:GenerateRandom denies nodeup 1.35": {
			change: func(o *cloud.Observation, _ *plan.Stored) {
				o.Roles[1].Policies = o.Roles[0].Policies
				takeRandomness(o)
			},
			want: []plan.State{state(func(s *plan.State) { s.WorkersCanListInstances, s.ControlPlaneRoleLacksRandom = false, true })},
		},
		"a role that cannot be understood is both": {
			change: func(o *cloud.Observation, _ *plan.Stored) { o.Roles[0].Policies["nodes"] = "{" },
			want:   []plan.State{seen, state(func(s *plan.State) { s.WorkersCanListInstances = false })},
		},
		"a role without the store is narrow": {
			change: func(o *cloud.Observation, _ *plan.Stored) {
				o.Roles[0].Policies["nodes"] = `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "ec2:DescribeInstances", "Resource": "*"}]}`
			},
			want: []plan.State{state(func(s *plan.State) { s.WorkersCanListInstances = false })},
		},
		"kOps 1.36 took what nodeup of 1.35 asks at each boot": {
			change: func(o *cloud.Observation, _ *plan.Stored) { takeRandomness(o) },
			want:   []plan.State{state(func(s *plan.State) { s.WorkersCanListInstances = false })},
		},
		"nodeup of 1.36 asks for no random numbers": {
			change: func(o *cloud.Observation, _ *plan.Stored) {
				takeRandomness(o)
				boot := *bootGossip
				boot.KopsVersion = "1.36.2"
				o.Groups[1].Template.Boot = &boot
			},
			want: []plan.State{seen},
		},
		"a nodeup of no known release may ask for random numbers": {
			change: func(o *cloud.Observation, _ *plan.Stored) {
				takeRandomness(o)
				boot := *bootGossip
				boot.KopsVersion = ""
				o.Groups[1].Template.Boot = &boot
			},
			want: []plan.State{seen, state(func(s *plan.State) { s.WorkersCanListInstances = false })},
		},
		"an unknown add-on is both": {
			change: func(_ *cloud.Observation, s *plan.Stored) { s.Controller = "" },
			want:   []plan.State{seen, state(func(s *plan.State) { s.DNSControllerDeployed = false })},
		},
		"a classic load balancer serves no node": {
			change: func(o *cloud.Observation, _ *plan.Stored) { o.LoadBalancers[0].Class = "classic" },
			want:   []plan.State{state(func(s *plan.State) { s.ClassicLBExists, s.NLBExists, s.NLBServesAPI = true, false, false })},
		},
		"instances that are going do not count": {
			change: func(o *cloud.Observation, _ *plan.Stored) {
				o.Groups[1].Instances = append(o.Groups[1].Instances, cloud.Instance{ID: "w3", State: "shutting-down", Generation: cloud.GenerationUnknown})
			},
			want: []plan.State{seen},
		},
		"what waits in a warm pool boots as it was made": {
			change: func(o *cloud.Observation, _ *plan.Stored) {
				g := &o.Groups[1]
				g.Template = cloud.Template{Version: "2", Older: 1, Boot: bootAddresses}
				g.Instances = append(g.Instances, cloud.Instance{ID: "w3", State: "warmed:stopped", Generation: cloud.GenerationOld, Boot: bootGossip})
				o.LoadBalancers[0].Listeners = append(o.LoadBalancers[0].Listeners, cloud.Listener{Port: 3988, Targets: o.LoadBalancers[0].Listeners[0].Targets})
			},
			want: []plan.State{state(func(s *plan.State) {
				s.WorkerTemplates, s.RunningWorkers, s.NLBServesKopsController, s.OldTemplateVersionsExist = plan.ClassSet(plan.Hybrid), plan.ClassSet(plan.Gossip, plan.Hybrid), true, true
			})},
		},
		"None that was not rendered yet gossips on": {
			spec: asNone,
			want: []plan.State{state(func(s *plan.State) { s.SpecDNSNone = true })},
		},
		"None whose renderings are not known is several": {
			spec: asNone,
			change: func(_ *cloud.Observation, s *plan.Stored) {
				delete(s.Rendered, "masters")
			},
			want: []plan.State{
				state(func(s *plan.State) { s.SpecDNSNone = true }),
				state(func(s *plan.State) { s.SpecDNSNone, s.ControlPlane = true, plan.ControlPlaneNodes{NoGossipStale: 1} }),
				state(func(s *plan.State) { s.SpecDNSNone, s.ControlPlaneTemplateNoGossip = true, true }),
				state(func(s *plan.State) {
					s.SpecDNSNone, s.ControlPlaneTemplateNoGossip, s.ControlPlane = true, true, plan.ControlPlaneNodes{NoGossipStale: 1}
				}),
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			o, stored := lyraSeen()
			if test.change != nil {
				test.change(o, &stored)
			}
			p, err := FromObservation(lyraSpec(t, test.spec...), kops.Release135, stored, o, plan.Options{})
			if err != nil {
				t.Fatal(err)
			}
			var got []plan.State
			for _, s := range p.Starts {
				got = append(got, s.State)
				if (len(p.Starts) > 1) != (len(s.Assumes) > 0) {
					t.Errorf("%d starts, and this one assumes %q", len(p.Starts), s.Assumes)
				}
			}
			normal := func(states []plan.State) (keys []string) {
				for _, s := range states {
					m := s.ControlPlane // whether records are stale before anything happened is a detail
					s.ControlPlane = plan.ControlPlaneNodes{GossipKnown: m.WithGossip(), NoGossipKnown: m.WithoutGossip()}
					keys = append(keys, s.String()+" "+s.WorkerTemplates.String())
				}
				slices.Sort(keys)
				return keys
			}
			if diff := cmp.Diff(normal(test.want), normal(got)); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
			if p.BalancerAddresses != 2 && o.LoadBalancers[0].Class == "network" {
				t.Errorf("%d addresses of the load balancer, want the 2 that nodes can reach", p.BalancerAddresses)
			}
			if _, err := plan.Find(t.Context(), p); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestAReleaseWithoutGossipHasNoPlanForIt(t *testing.T) {
	for name, test := range map[string]struct {
		spec []string
		r    kops.Release
		ask  plan.Options
		want string // prefix of the reason; empty for a plan
	}{
		"a cluster that gossips":           {nil, kops.Release137, plan.Options{}, "lyra.k8s.local uses gossip, and kOps 1.37 refuses gossip clusters; plan for the kOps version that configured its nodes (plan -f: --kops-version 1.36), and return to kOps 1.36 if a newer version has updated the cluster"},
		"a cluster that is to gossip":      {asNone, kops.Release137, plan.Options{To: cluster.Gossip}, "kOps 1.37 refuses gossip and hybrid clusters; you need kOps 1.36 to change the DNS mode to gossip"},
		"a cluster that is none and stays": {asNone, kops.Release137, plan.Options{}, ""},
		"the release before":               {nil, kops.Release136, plan.Options{}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			pl, err := plan.Find(t.Context(), FromSpec(lyraSpec(t, test.spec...), test.r, test.ask))
			if err != nil {
				t.Fatal(err)
			}
			got := ""
			if pl.Refused != nil {
				got = pl.Refused.Why
			}
			if got != test.want {
				t.Errorf("refused %q, want %q", got, test.want)
			}
		})
	}
}

func TestUnplannableClusterReportsWhy(t *testing.T) {
	o, stored := lyraSeen()
	o.Groups[0].Instances = nil
	if _, err := FromObservation(lyraSpec(t), kops.Release135, stored, o, plan.Options{}); err == nil || !strings.Contains(err.Error(), "no control-plane node was found") {
		t.Errorf("error %v, want that no control-plane node was found", err)
	}

	o, _ = lyraSeen()
	o.Roles, o.LoadBalancers[0].Listeners[0].Targets = nil, nil
	for range 4 {
		g := o.Groups[1]
		g.Name += "x"
		g.Template.Boot = nil
		o.Groups = append(o.Groups, g)
	}
	o.Gaps = []cloud.Gap{{What: "boot configuration", Subject: "nodesx", Why: "denied"}}
	if p, err := FromObservation(lyraSpec(t), kops.Release135, plan.Stored{}, o, plan.Options{}); err == nil && len(p.Starts) > plan.MaxStarts {
		t.Errorf("%d starts without an error", len(p.Starts))
	}

	spec := lyraSpec(t, "metadata: {name: nodes}", "metadata: {name: extra}\nspec: {role: APIServer, minSize: 1, maxSize: 1, subnets: [a]}\n---\napiVersion: kops.k8s.io/v1alpha2\nkind: InstanceGroup\nmetadata: {name: nodes}")
	pl, err := plan.Find(t.Context(), FromSpec(spec, kops.Release135, plan.Options{}))
	if err != nil {
		t.Fatal(err)
	}
	if pl.Refused == nil || !strings.Contains(pl.Refused.Why, "kOps refuses role APIServer with DNS type None") {
		t.Errorf("refused %+v, want the APIServer group named", pl.Refused)
	}
}

// kOps always makes a load balancer on Hetzner, and on OpenStack gives workers the control plane's own addresses.
func TestNoneWorksWithoutALoadBalancerInTheSpecWhereKopsNeedsNone(t *testing.T) {
	for on, want := range map[string]bool{"hetzner": true, "openstack": true, "digitalocean": false} {
		c := lyraSpec(t, "  api: {loadBalancer: {class: Network, type: Public}}\n", "", "cloudProvider: aws", "cloudProvider: "+on, asNone[0], asNone[1])
		if s := FromSpec(c, kops.Release136, plan.Options{}).Starts[0].State; s.NLBExists != want || s.NLBServesAPI != want || s.NLBServesKopsController != want {
			t.Errorf("%s: workers reach the API: %t, want %t (%s)", on, s.NLBExists, want, s)
		}
	}
}

// The load balancer asks for /healthz, which only a kops-controller of 1.36 or later has.
func TestFailedHealthCheckCountsOnlyWhereItIsMeaningful(t *testing.T) {
	for version, broken := range map[string]bool{"1.35.2": false, "1.36.2": true} {
		o, stored := lyraSeen()
		o.Groups[0].Template.Boot = &cloud.BootConfig{ConfigBase: bootGossip.ConfigBase, KopsVersion: version}
		o.Groups[1].Template.Boot = bootAddresses
		o.LoadBalancers[0].Listeners = append(o.LoadBalancers[0].Listeners,
			cloud.Listener{Port: kops.ControllerPort, Check: "HTTPS /healthz", Targets: []cloud.Target{{ID: "m1", Health: cloud.TargetUnhealthy}}})
		p, err := FromObservation(lyraSpec(t), kops.Release136, stored, o, plan.Options{})
		if err != nil {
			t.Fatal(err)
		}
		text := explain.Plan(plan.NewFile(mustPlan(t, &p), nil))
		unknown := strings.Contains(text, "\nRISKS\n- if port 3988 does not answer through api (which Muster could not read), a worker with DNS mode hybrid cannot join")
		if strings.Contains(text, "\nALREADY BROKEN\n") != broken || unknown == broken {
			t.Errorf("kOps %s: want broken %t, and unknown otherwise:\n%s", version, broken, text)
		}
	}
}

func TestAPIServerGroupsAreNoticed(t *testing.T) {
	c := lyraSpec(t, "metadata: {name: nodes}", `metadata: {name: api}
spec: {role: APIServer, minSize: 1, maxSize: 1, subnets: [a]}
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: nodes}`)
	if p := FromSpec(c, kops.Release135, plan.Options{}); !p.APIServers {
		t.Error("the API-server group was not noticed")
	}
}

func TestTheInotifyLimitIsKeptWhileANodeHasIt(t *testing.T) {
	for launchedWith, isKept := range map[string]bool{"1.35.2": true, "1.36.2": false} {
		o, stored := lyraSeen()
		for n := range o.Groups {
			o.Groups[n].Template.Boot = &cloud.BootConfig{ConfigBase: bootGossip.ConfigBase, KopsVersion: "1.36.2"}
		}
		o.Groups[1].Instances[0].Boot = &cloud.BootConfig{ConfigBase: bootGossip.ConfigBase, KopsVersion: launchedWith}

		p, err := FromObservation(lyraSpec(t), kops.Release136, stored, o, plan.Options{})

		if err != nil || p.KeepsSysctl != isKept {
			t.Errorf("a worker of kOps %s: got %t and %v, want %t", launchedWith, p.KeepsSysctl, err, isKept)
		}
	}
}
