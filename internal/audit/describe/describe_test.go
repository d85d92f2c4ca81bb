package describe_test

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/audit/describe"
	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

const (
	wide          = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["ec2:DescribeInstances","ec2:DescribeInstanceTypes"],"Resource":"*"}]}`
	minimalPolicy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["ec2:DescribeInstanceTypes"],"Resource":"*"}]}`
)

// facts returns a hybrid cluster in the middle of a rolling update.
func facts() describe.Facts {
	spec := &cluster.Cluster{
		Name: "lyra.k8s.local", Cloud: cluster.AWS, DNSType: cluster.DNSPrivate,
		API: cluster.API{LoadBalancer: &cluster.LoadBalancer{Class: cluster.LoadBalancerNetwork}},
		Groups: []cluster.Group{
			{Name: "nodes-a", Role: cluster.RoleNode, MinSize: 2},
			{Name: "control-plane-a", Role: cluster.RoleControlPlane, MinSize: 1},
		},
	}
	worker := &cloud.BootConfig{
		Cluster: spec.Name, Group: "nodes-a", Role: cluster.RoleNode, KopsVersion: "1.36.2",
		Servers: []string{"https://10.9.0.250:3988/"}, TLSServerName: "kops-controller.internal.lyra.k8s.local",
	}
	control := &cloud.BootConfig{
		Cluster: spec.Name, Group: "control-plane-a", Role: cluster.RoleControlPlane, KopsVersion: "1.36.2",
		ConfigBase: "s3://state/lyra.k8s.local", ConfigHash: "aGFzaA==",
	}
	old := &cloud.BootConfig{Cluster: spec.Name, Group: "nodes-a", Role: cluster.RoleNode, ConfigBase: "s3://state/lyra.k8s.local"}
	return describe.Facts{
		Spec:        spec,
		Permissions: iam.Spec{Read: true},
		KopsVersion: "1.36.2",
		NodeConfigs: map[string]describe.NodeConfig{"control-plane-a": {Gossip: true, Hash: "aGFzaA=="}},
		Seen: &cloud.Observation{
			Groups: []cloud.Group{
				{Name: "control-plane-a", Role: cluster.RoleControlPlane, Desired: 1, Template: cloud.Template{Version: "2", Boot: control},
					Instances: []cloud.Instance{{ID: "i-1", Addr: netip.MustParseAddr("10.9.0.1"), Generation: cloud.GenerationNew}}},
				{Name: "nodes-a", Role: cluster.RoleNode, Desired: 2, Template: cloud.Template{Version: "2", Boot: worker},
					Instances: []cloud.Instance{
						{ID: "i-2", Generation: cloud.GenerationOld, Boot: old, Detached: true},
						{ID: "i-3", Generation: cloud.GenerationNew},
						{ID: "i-4", Generation: cloud.GenerationUnknown},
					}},
			},
			LoadBalancers: []cloud.LoadBalancer{{
				Name: "api-lyra", Class: "network", Scheme: "public", Addresses: []netip.Addr{netip.MustParseAddr("10.9.0.250")},
				Listeners: []cloud.Listener{
					{Port: 443, Protocol: "TCP", Check: "TCP", Targets: []cloud.Target{{ID: "i-1", Health: cloud.TargetHealthy}}},
					{Port: 3988, Protocol: "TCP", Check: "HTTPS /healthz", Targets: []cloud.Target{{ID: "i-1", Health: cloud.TargetUnhealthy}}},
				},
			}},
			Roles: []cloud.Role{
				{Name: "nodes.lyra.k8s.local", Roles: []cluster.Role{cluster.RoleNode}, Kind: cloud.KindPolicy, Policies: map[string]string{"nodes.lyra.k8s.local": wide}},
			},
			Gaps: []cloud.Gap{{What: "target health", Subject: "api-lyra", Why: "denied"}},
		},
	}
}

// An operator's own load balancer in front of the control plane, or one that kOps replaced, is no node's way.
func TestALoadBalancerAsideIsShownAndNotJudged(t *testing.T) {
	f := facts()
	f.Spec.API.LoadBalancer = nil
	lb := &f.Seen.LoadBalancers[0]
	lb.Unmanaged, lb.Listeners[0].Targets[0].Health = true, cloud.TargetUnhealthy
	d := describe.Describe(f)
	attention := strings.Join(d.Attention, "\n")
	if strings.Contains(attention, "api-lyra") || !strings.Contains(attention, "no load balancer: to migrate") {
		t.Errorf("attention: %s", attention)
	}
	if len(d.LoadBalancers) != 1 || !d.LoadBalancers[0].Aside {
		t.Errorf("load balancers %+v; want the one that was seen, marked", d.LoadBalancers)
	}
}

func TestAClusterInTheMiddleOfARollingUpdate(t *testing.T) {
	d := describe.Describe(facts())
	var got []string
	for _, g := range d.Groups {
		got = append(got, fmt.Sprintf("%s %d/%d, %d detached, %+v %v: %s", g.Name, g.Instances, g.Desired, g.Detached, g.Generations, g.OldPaths, g.Leads))
	}
	got = slices.Concat([]string{d.DecidedBy, d.Deadline}, got, []string{d.Permissions[0].Breadth + ": " + d.Permissions[0].Line}, d.Attention)
	want := []string{
		"name ends in .k8s.local, dns.type Private, load balancer class Network, kOps 1.36.2",
		"kOps 1.37 does not support gossip; only kOps 1.36 can migrate the cluster",
		"control-plane-a 1/1, 0 detached, {New:1 Old:0 Unknown:0} []: reads the state store, finds gossip seeds by cloud tag, then joins the gossip mesh",
		"nodes-a 3/2, 1 detached, {New:1 Old:1 Unknown:1} [gossip]: 10.9.0.250 (load balancer)",
		"broad: 1 policy, 1 not needed: ec2:DescribeInstances",
		"load balancer api-lyra: no healthy target behind port 3988",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestJSONHasTheNamesThatOthersRelyOn(t *testing.T) {
	text, err := json.Marshal(describe.Describe(facts()))
	if err != nil {
		t.Fatal(err)
	}
	var got struct {
		Topology    string
		KopsVersion string
		Groups      []struct {
			Name, Role, BootPath string
			Addresses, Servers   []string
			Generations          map[string]int
		}
	}
	if err := json.Unmarshal(text, &got); err != nil {
		t.Fatal(err)
	}
	g := got.Groups[1]
	if got.Topology != "hybrid" || got.KopsVersion != "1.36.2" || g.Name != "nodes-a" || g.Role != "Node" || g.BootPath != "addresses" ||
		!cmp.Equal(g.Addresses, []string{"10.9.0.250"}) || !cmp.Equal(g.Servers, []string{"https://10.9.0.250:3988/"}) ||
		!cmp.Equal(g.Generations, map[string]int{"new": 1, "old": 1, "unknown": 1}) {
		t.Errorf("got %+v", got)
	}
	for _, key := range []string{"addresses", "servers"} {
		if strings.Contains(string(text), `"`+key+`":null`) {
			t.Errorf("%s is null in %s", key, text)
		}
	}
}

func TestDescribeExplainsTheDNSMode(t *testing.T) {
	tests := map[string]struct {
		change  func(*describe.Facts)
		dnsMode string
		why     string
	}{
		"1.35 knows no hybrid": {func(f *describe.Facts) {
			f.KopsVersion, f.Seen.Groups[1].Template.Boot.KopsVersion = "1.35.2", "1.35.2"
		}, "gossip", "kOps 1.35.2"},
		"a classic balancer is no bridge":         {func(f *describe.Facts) { f.Spec.API.LoadBalancer.Class = "" }, "gossip", "class Classic"},
		"None decides before the name":            {func(f *describe.Facts) { f.Spec.DNSType, f.NodeConfigs = cluster.DNSNone, nil }, "none", "dns.type None"},
		"None that no update has applied is none": {func(f *describe.Facts) { f.Spec.DNSType = cluster.DNSNone }, "hybrid", "dns.type None"},
		"half an update changes nothing": {func(f *describe.Facts) {
			f.Seen.Groups[1].Template.Boot = &cloud.BootConfig{Group: "nodes-a", Role: cluster.RoleNode, ConfigBase: "s3://state/lyra.k8s.local", KopsVersion: "1.35.2"}
		}, "gossip", "templates of kOps 1.35.2"},
		"templates stand in for the version": {func(f *describe.Facts) { f.KopsVersion = "" }, "hybrid", "templates of kOps 1.36.2"},
		"without any version it is unknown":  {func(f *describe.Facts) { f.KopsVersion, f.Seen = "", nil }, "unknown", "gossip with kOps 1.35, hybrid with kOps 1.36"},
		"where all versions agree none is needed": {func(f *describe.Facts) {
			f.KopsVersion, f.Seen, f.NodeConfigs, f.Spec.DNSType = "", nil, nil, cluster.DNSNone
		}, "none", "dns.type None"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			f := facts()
			tt.change(&f)
			d := describe.Describe(f)
			if d.DNSMode != tt.dnsMode || !strings.Contains(d.DecidedBy, tt.why) {
				t.Errorf("topology %s because %q; want %s because %q", d.DNSMode, d.DecidedBy, tt.dnsMode, tt.why)
			}
		})
	}
}

func TestWhereABootPathLeads(t *testing.T) {
	worker := func(f *describe.Facts) *cloud.BootConfig { return f.Seen.Groups[1].Template.Boot }
	tests := map[string]struct {
		change    func(*describe.Facts)
		group     int
		path      cloud.BootPath
		leads     string
		attention string
	}{
		"a name that nothing resolves": {func(f *describe.Facts) {
			worker(f).Servers = []string{"https://kops-controller.internal.lyra.k8s.local:3988/"}
		}, 1, cloud.BootName, "cannot resolve", ""},
		"a name in hosted DNS": {func(f *describe.Facts) {
			f.Spec.Name = "lyra.example.com"
			worker(f).Servers = []string{"https://kops-controller.internal.lyra.example.com:3988/"}
		}, 1, cloud.BootName, "hosted DNS", ""},
		"an address of nothing": {func(f *describe.Facts) { worker(f).Servers = []string{"https://10.9.9.9:3988/"} }, 1,
			cloud.BootAddresses, "(stale)", ""},
		"an address of nothing beside the load balancer's": {func(f *describe.Facts) {
			worker(f).Servers = []string{"https://10.9.0.250:3988/", "https://10.9.9.9:3988/"}
		}, 1, cloud.BootAddresses, "(load balancer; stale: 10.9.9.9)", "no load balancer or control-plane node has: 10.9.9.9"},
		"addresses of both": {func(f *describe.Facts) {
			worker(f).Servers = []string{"https://10.9.0.1:3988/", "https://10.9.0.250:3988/"}
		}, 1, cloud.BootAddresses, "(load balancer, control-plane nodes)", ""},
		"an address while instances were not read": {func(f *describe.Facts) {
			worker(f).Servers = []string{"https://10.9.9.9:3988/"}
			f.Seen.Gaps = []cloud.Gap{{What: "instances", Why: "denied"}}
		}, 1, cloud.BootAddresses, "owner unknown", ""},
		"a name outside the cluster": {func(f *describe.Facts) {
			worker(f).Servers = []string{"https://lb.example.com:3988/"}
		}, 1, cloud.BootName, "lb.example.com, which was not looked up", ""},
		"API servers of a cluster in hosted DNS": {func(f *describe.Facts) {
			f.Spec.Name, f.NodeConfigs, f.Seen.Groups[0].Role = "lyra.example.com", nil, cluster.RoleAPIServer
		}, 0, cloud.BootAddresses, "127.0.0.1", ""},
		"an address while the balancer's were not read": {func(f *describe.Facts) {
			worker(f).Servers = []string{"https://10.9.9.9:3988/"}
			f.Seen.Gaps = []cloud.Gap{{What: "addresses", Subject: "api-lyra", Why: "denied"}}
		}, 1, cloud.BootAddresses, "owner unknown", ""},
		"control-plane nodes": {func(f *describe.Facts) { worker(f).Servers = []string{"https://10.9.0.1:3988/"} }, 1,
			cloud.BootAddresses, "control-plane nodes", ""},
		"gossip, although it is hybrid": {func(f *describe.Facts) {
			f.Seen.Groups[1].Instances[1].Boot = &cloud.BootConfig{Servers: worker(f).Servers}
			worker(f).Servers, worker(f).ConfigBase = nil, "s3://state/lyra.k8s.local"
		}, 1, cloud.BootGossip, "then joins the gossip mesh", "new nodes use gossip too"},
		"a control plane that does not gossip": {func(f *describe.Facts) {
			f.NodeConfigs["control-plane-a"] = describe.NodeConfig{Hash: "aGFzaA=="}
		}, 0, cloud.BootAddresses, "127.0.0.1", ""},
		"a control plane that gossips still, though its spec says None": {func(f *describe.Facts) { f.Spec.DNSType = cluster.DNSNone }, 0, cloud.BootGossip, "then joins the gossip mesh", ""},
		"a control plane of None whose configuration nobody read": {func(f *describe.Facts) {
			f.Spec.DNSType, f.NodeConfigs = cluster.DNSNone, nil
		}, 0, cloud.BootAddresses, "127.0.0.1", ""},
		"a template that could not be read": {func(f *describe.Facts) { f.Seen.Groups[1].Template.Boot = nil }, 1, cloud.BootUnknown, "could not be read", ""},
		"nothing at all":                    {func(f *describe.Facts) { worker(f).Servers = nil }, 1, cloud.BootUnknown, "neither", ""},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			f := facts()
			tt.change(&f)
			d := describe.Describe(f)
			g := d.Groups[tt.group]
			if g.BootPath != tt.path || !strings.Contains(g.Leads, tt.leads) {
				t.Errorf("%s leads to %q; want %s to %q", g.BootPath, g.Leads, tt.path, tt.leads)
			}
			about := slices.DeleteFunc(d.Attention, func(a string) bool { return !strings.HasPrefix(a, g.Name+": ") })
			if all := strings.Join(about, "\n"); !strings.Contains(all, tt.attention) || tt.attention == "" && all != "" {
				t.Errorf("attention %q, want %q", all, tt.attention)
			}
		})
	}
}

func TestWithoutTheCloudTheRestIsShown(t *testing.T) {
	f := facts()
	f.Seen, f.ObserveError = nil, "observe lyra.k8s.local: no AWS credentials: denied"
	d := describe.Describe(f)
	if len(d.Groups) != 2 || d.Groups[1].BootPath != cloud.BootUnknown || d.DNSMode != "hybrid" {
		t.Errorf("description %+v", d)
	}
	if len(d.Unknown) != 1 || d.Unknown[0].Why != f.ObserveError {
		t.Errorf("unknown %+v", d.Unknown)
	}
}

func TestAGroupThatTheCloudLacksIsUnknown(t *testing.T) {
	f := facts()
	f.Seen.Groups = f.Seen.Groups[:1]
	d := describe.Describe(f)
	gap := cloud.Gap{What: "group", Subject: "nodes-a", Why: "it is in the spec, but was not found in the cloud"}
	if len(d.Groups) != 2 || d.Groups[1].BootPath != cloud.BootUnknown || !slices.Contains(d.Unknown, gap) {
		t.Errorf("groups %+v, unknown %+v", d.Groups, d.Unknown)
	}
}

func TestBreadthOfPermissions(t *testing.T) {
	tests := map[string]struct {
		change func(*describe.Facts)
		want   string
	}{
		"more than hybrid needs":     {func(*describe.Facts) {}, "broad"},
		"what hybrid needs":          {func(f *describe.Facts) { f.Seen.Roles[0].Policies["nodes.lyra.k8s.local"] = minimalPolicy }, "narrow"},
		"a policy that is no policy": {func(f *describe.Facts) { f.Seen.Roles[0].Policies["nodes.lyra.k8s.local"] = "{" }, "unknown"},
		"an attached policy": {func(f *describe.Facts) {
			f.Seen.Roles[0].Policies["nodes.lyra.k8s.local"], f.Seen.Roles[0].Managed = minimalPolicy, []string{"extra"}
		}, "unknown"},
		"narrow, but not all was read": {func(f *describe.Facts) {
			f.Seen.Roles[0].Policies["nodes.lyra.k8s.local"] = minimalPolicy
			f.Seen.Gaps = []cloud.Gap{{What: "permissions", Subject: "nodes.lyra.k8s.local", Why: "denied"}}
		}, "unknown"},
		"a role without a table":         {func(f *describe.Facts) { f.Seen.Roles[0].Roles = []cluster.Role{cluster.RoleBastion} }, "unknown"},
		"a network that lists instances": {func(f *describe.Facts) { f.Permissions = f.Permissions.With(iam.Calico) }, "narrow"},
		"a spec that was not read":       {func(f *describe.Facts) { f.Permissions = iam.Spec{} }, "unknown"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			f := facts()
			tt.change(&f)
			if got := describe.Describe(f).Permissions[0]; got.Breadth != tt.want {
				t.Errorf("permission %+v, want %s", got, tt.want)
			}
		})
	}
}

// TestKeysOfTheControlPlaneAreNeeded: etcd does not start on encrypted volumes without them. The answer is that of muster
// iam audit, which compares under the same terms.
func TestKeysOfTheControlPlaneAreNeeded(t *testing.T) {
	const name = "masters.lyra.k8s.local"
	for version, condition := range map[string]string{
		"1.35.2": "",
		"1.36.2": `,"Condition":{"StringLike":{"kms:ViaService":["ec2.us-east-1.amazonaws.com","s3.*.amazonaws.com"]}}`,
	} {
		f := facts()
		f.KopsVersion = version
		for n := range f.Seen.Groups {
			if boot := f.Seen.Groups[n].Template.Boot; boot != nil {
				boot.KopsVersion = version
			}
		}
		f.Seen.Roles = []cloud.Role{{Name: name, Roles: []cluster.Role{cluster.RoleControlPlane}, Kind: cloud.KindPolicy, Policies: map[string]string{
			name: `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":["kms:Decrypt","kms:GenerateDataKey*"],"Resource":"*"` + condition + `}}`,
		}}}
		if got := describe.Describe(f).Permissions[0]; got.Breadth != "narrow" || len(got.Excess) > 0 {
			t.Errorf("kOps %s: %+v; want all of it needed", version, got)
		}
	}
}

func TestReadNodeConfig(t *testing.T) {
	for data, want := range map[string]bool{"usesLegacyGossip: true\n": true, "usesLegacyGossip: false\n": false, "usesNoneDNS: true\n": false} {
		if c, err := describe.ReadNodeConfig([]byte(data)); err != nil || c.Gossip != want {
			t.Errorf("%q gives %+v, %v; want gossip %v", data, c, err, want)
		}
	}
	for _, bad := range []string{"", "a: [", "KubeletConfig: {}\n"} {
		if c, err := describe.ReadNodeConfig([]byte(bad)); err == nil {
			t.Errorf("%q gives %+v", bad, c)
		}
	}
}

func TestTargetsOfUnknownHealthAreNotCalledUnhealthy(t *testing.T) {
	f := facts()
	f.Seen.LoadBalancers[0].Listeners[1].Targets[0].Health = cloud.TargetUnknown
	d := describe.Describe(f)
	if got := d.LoadBalancers[0].Listeners[1].Targets; got != -1 {
		t.Errorf("targets %d; want -1, for not known", got)
	}
	if slices.ContainsFunc(d.Attention, func(a string) bool { return strings.Contains(a, "3988") }) {
		t.Errorf("attention %q", d.Attention)
	}
}

func TestAListenerThatEndsTLSNeedsAttention(t *testing.T) {
	f := facts()
	f.Seen.LoadBalancers[0].Listeners[0].Protocol = "TLS"
	want := "load balancer api-lyra: port 443 terminates TLS with a certificate that nodes reject, so no worker can join through it"
	if d := describe.Describe(f); !slices.Contains(d.Attention, want) || !d.LoadBalancers[0].Listeners[0].TerminatesTLS {
		t.Errorf("attention %q; want %q", d.Attention, want)
	}
}

func TestWhetherNodesJoinIsTheAuditsWord(t *testing.T) {
	broken := audit.Verdict{Joinable: audit.DoesNotJoin, Evidence: []audit.Link{{Name: audit.LinkHash, State: audit.Broken, Detail: "nodeup refuses it"}}}
	f := facts()
	f.Verdicts = []audit.Group{
		{Name: "control-plane-a", Joinable: audit.Joins},
		{Name: "nodes-a", Verdict: broken, Reboots: []audit.Reboot{{Instances: []string{"i-2"}, Verdict: broken}}},
	}
	want := []string{
		"nodes-a: no new node can join: node-configuration: nodeup refuses it",
		"nodes-a: 1 outdated node would lose the API at a reboot: node-configuration: nodeup refuses it",
		"load balancer api-lyra: no healthy target behind port 3988",
	}
	if diff := cmp.Diff(want, describe.Describe(f).Attention); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
