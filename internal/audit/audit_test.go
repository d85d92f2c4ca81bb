package audit

import (
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/addons"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/shell"
)

func TestAHealthyClusterHasNoFindings(t *testing.T) {
	r := Run(healthy(), nil)
	for _, f := range r.Findings {
		t.Errorf("%s %s: %s", f.ID, f.Subject, f.Observed)
	}
	for _, g := range r.Groups {
		if g.Joinable != Joins {
			t.Errorf("%s %s at %v", g.Name, g.Joinable, g.Evidence)
		}
	}
	if len(r.Unknown) != 0 {
		t.Errorf("unknown: %v; everything was looked at", r.Unknown)
	}
}

// An operator's own load balancer in front of the control plane, or one that kOps replaced, is no node's way unless a template
// names its address.
func TestALoadBalancerAsideDecidesNothing(t *testing.T) {
	in := healthy()
	down := []cloud.Target{{ID: "i-cp", Health: cloud.TargetUnhealthy}}
	own := cloud.LoadBalancer{
		Name: "own", Class: "network", Unmanaged: true, Addresses: []netip.Addr{netip.MustParseAddr("10.0.9.9")},
		Listeners: []cloud.Listener{{Port: 443, Targets: down}, {Port: 3988, Targets: down}},
	}
	in.Cloud.LoadBalancers = append([]cloud.LoadBalancer{own}, in.Cloud.LoadBalancers...)
	r := Run(in, nil)
	if len(r.Findings) > 0 || r.Groups[len(r.Groups)-1].Joinable != Joins {
		t.Errorf("beside the API's: findings %+v, groups %+v", r.Findings, r.Groups)
	}
	if got := (&bootCheck{in: in}).balancers(); len(got) != 1 || got[0].Name != "api" {
		t.Errorf("a node without an address goes by %+v, want api", got)
	}

	in.Cloud.Groups[1].Template.Boot.Servers = []string{"https://10.0.9.9:3988/"}
	r = Run(in, nil)
	if r.Groups[len(r.Groups)-1].Joinable == Joins || !slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.ID == "MU505" && f.Subject == "own" }) {
		t.Errorf("named by a template: findings %+v, groups %+v", r.Findings, r.Groups)
	}
}

// change modifies the input of a healthy cluster.
type change = func(*Input)

func both(changes ...change) change {
	return func(in *Input) {
		for _, c := range changes {
			c(in)
		}
	}
}

func secretSpec(t *testing.T) *cluster.GossipConfig {
	t.Helper()
	data := `apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata: {name: atlas.k8s.local}
spec:
  cloudProvider: aws
  gossipConfig: {protocol: mesh, secret: hush, secondary: {protocol: mesh}}
  subnets: [{name: a, cidr: 10.0.0.0/24, zone: a, type: Private}]
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: cp}
spec: {role: Master, minSize: 1, maxSize: 1, subnets: [a]}
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: nodes}
spec: {role: Node, minSize: 1, maxSize: 1, subnets: [a]}
`
	c, err := cluster.Parse("spec.yaml", []byte(data))
	if err != nil {
		t.Fatal(err)
	}
	return c.Gossip
}

// findingCases returns, for each rule, a cluster with the finding and a similar one
// without.
func findingCases(t *testing.T) map[string]struct{ with, without change } {
	none := func(*Input) {}
	secret := secretSpec(t)
	openToInternet := func(port int) change {
		return func(in *Input) {
			in.Cloud.Network.Rules = append(in.Cloud.Network.Rules, cloud.Rule{From: cloud.PartyAnyone, To: partyControl, Protocol: "tcp", Low: port, High: port})
		}
	}
	fromWorkers := func(port int) change {
		return func(in *Input) {
			in.Cloud.Network.Rules = append(in.Cloud.Network.Rules, cloud.Rule{From: partyWorkers, To: partyControl, Protocol: "tcp", Low: port, High: port})
		}
	}
	pods := func(all ...Workload) change {
		return func(in *Input) { in.Workloads = &Workloads{Pods: all} }
	}
	policy := func(doc string) change {
		return func(in *Input) { in.Cloud.Roles[1].Policies = map[string]string{workersRole: doc} }
	}
	return map[string]struct{ with, without change }{
		"MU101": {hybrid, none},
		"MU102": {gossiping, hybrid},
		"MU103": {func(in *Input) { in.Version = "" }, none},
		"MU104": {both(hybrid, ahead), hybrid},
		"MU201": {gossiping, hybrid},
		"MU202": {policy(`{"Statement":{"Effect":"Allow","Action":["ec2:DescribeInstanceTypes","kms:GenerateRandom"],"Resource":"*"}}`), none},
		"MU203": {both(gossiping, policy(workerPolicy)), gossiping},
		"MU204": {func(in *Input) { in.Cloud.Roles[1].Managed = []string{"AmazonSSMManagedInstanceCore"} }, none},
		"MU205": {gossiping, hybrid},
		"MU206": {func(in *Input) { nodes(in).Template.Boot.Credentials = []string{"HCLOUD_TOKEN"} },
			func(in *Input) { cps(in).Template.Boot.Credentials = []string{"HCLOUD_TOKEN"} }},
		"MU207": {func(in *Input) {
			in.Spec.Cloud = cluster.GCE
			in.Cloud.Roles[1] = cloud.Role{Name: workersRole, Roles: []cluster.Role{cluster.RoleNode}, Kind: cloud.KindBinding, Bindings: []string{"roles/compute.viewer on project p"}}
		}, none},
		"MU310": {hybrid, both(hybrid, func(in *Input) { in.Spec.Gossip = secret })},
		"MU311": {hybrid, both(hybrid, func(in *Input) { in.Spec.Gossip = secret })},
		"MU312": {both(hybrid, func(in *Input) { in.Spec.Gossip = secret }), hybrid},
		"MU313": {both(hybrid, fromWorkers(3999)), both(gossiping, fromWorkers(3998))},
		"MU314": {both(hybrid, openToInternet(4000)), both(hybrid, openToInternet(4001))},
		"MU315": {openToInternet(3988), openToInternet(3987)},
		"MU320": {both(hybrid, func(in *Input) { in.Mesh["www.example.com"] = []netip.Addr{nowhere} }), hybrid},
		"MU321": {func(in *Input) { in.Hosts["i-2"] = hostsOf(nowhere) },
			func(in *Input) { in.Hosts["i-2"] = hostsOf(cpAddr) }},
		"MU322": {func(in *Input) {
			nodes(in).Template.Boot.APIServerIPs = []string{lbAddr.String(), nowhere.String()}
		}, none},
		"MU323": {func(in *Input) { in.Store.Addons = []Addon{{Name: addonDNS}} }, hybrid},
		"MU324": {both(hybrid, func(in *Input) { in.Manifest.Cilium = true }), func(in *Input) { in.Manifest.Cilium = true }},
		"MU325": {both(hybrid, pods(Workload{Namespace: "mon", Owner: "DaemonSet agent", Pods: 2, HostNetwork: true, Names: []string{"api.internal." + name}})),
			both(hybrid, pods(Workload{Namespace: "mon", Owner: "DaemonSet agent", Pods: 2, HostNetwork: true, MountsHosts: true, Names: []string{"api.internal." + name}}))},
		"MU326": {func(in *Input) { in.Manifest.ProtokubeRefs = []string{"spec.hooks of the cluster"} }, none},
		"MU327": {func(in *Input) { in.Hosts["i-2"] = HostsFile{} }, func(in *Input) { delete(in.Hosts, "i-2") }},
		"MU328": {both(hybrid, pods(Workload{Namespace: "ci", Owner: "Service registry", Published: []string{"registry." + name}})),
			pods(Workload{Namespace: "ci", Owner: "Service registry", Published: []string{"registry." + name}})},
		"MU329": {leftover, both(hybrid, leftover)},
		"MU402": {hybrid, none},
		"MU501": {func(in *Input) {
			nodes(in).Template.Boot.Servers = []string{"https://kops-controller.internal." + name + ":3988/"}
		}, none},
		"MU502": {func(in *Input) { nodes(in).Template.Boot = nil }, none},
		"MU503": {old, both(gossiping, old)},
		"MU504": {both(old, func(in *Input) { nodes(in).Instances[0].Boot = nil }), none},
		"MU505": {func(in *Input) {
			in.Cloud.LoadBalancers[0].Listeners[1].Targets[0].Health = cloud.TargetUnhealthy
		}, func(in *Input) { in.Cloud.LoadBalancers[0].Listeners[1].Targets[0].Health = cloud.TargetUnknown }},
		"MU506": {image(debian11), image("136693071363/debian-12-amd64-20250316-2053")},
		"MU601": {both(hybrid, func(in *Input) { in.Spec.API.LoadBalancer.Class = cluster.LoadBalancerClassic }), hybrid},
		"MU602": {both(gossiping, func(in *Input) { in.Spec.API.LoadBalancer = nil }), gossiping},
		"MU700": {func(in *Input) { in.Plan.Refusals = []string{"a machine is stopped; start it"} }, none},
		"MU704": {appliedKubernetes("1.34.2"), appliedKubernetes("1.35.0")},
		"MU705": {appliedKubernetes("1.34.2"), appliedKubernetes("1.35.0")},
		"MU706": {both(gossiping, func(in *Input) { in.Spec.KubernetesVersion = "1.30.9" }), gossiping},
		"MU701": {withFields(t, fileAddon), withFields(t, "")},
		"MU702": {withFields(t, "containerd: {"+oldAdditions+"}"), withFields(t, "")},
		"MU603": {func(in *Input) { in.Spec.Groups[0].MinSize = 1 }, none},
		"MU604": {func(in *Input) {
			in.Spec.Groups = append(in.Spec.Groups, cluster.Group{Name: "api", Role: cluster.RoleAPIServer, MinSize: 1, MaxSize: 1})
		}, none},
		"MU710": {withRun(RunInspection{Budgets: []Budget{{Namespace: "shop", Name: "web", Current: true}}}), gossiping},
		"MU711": {withFreeAddresses(1, 1, 0), withFreeAddresses(1, 1, 1)},
		"MU712": {withRun(RunInspection{Backups: []Backup{{Etcd: "main"}}}), withRun(RunInspection{Backups: []Backup{{Etcd: "main", Found: true}}})},
		"MU775": {withKubenet("1.34.2"), withKubenet("1.33.5")},
		"MU776": {both(withAdminPolicy(t), gossiping), both(gossiping, withFields(t, calico))},
		"MU777": {both(gossiping, withFeatureFlags("APIServerNodes")), both(gossiping, withFeatureFlags("-APIServerNodes"))},
		"MU713": {both(gossiping, func(in *Input) { nodes(in).Suspended = []string{"Launch"} }), gossiping},
		"MU714": {withRun(RunInspection{Health: &Health{Failures: []string{"node a is not Ready"}}}), withRun(RunInspection{Health: &Health{}})},
		"MU750": {previewed(Previews{Drift: []Drift{{Resource: "SQS/nth", Text: "an update would delete it"}}}), previewed(Previews{Drift: []Drift{{Resource: "SQS/nth", Text: "-", Harmless: true}}})},
		"MU751": {previewed(Previews{Drift: []Drift{{Resource: "SQS/nth", Text: "an update would create it", Harmless: true}}}), gossiping},
		"MU752": {previewed(Previews{LostActions: map[string][]string{workersRole: {"kms:GenerateRandom"}}}), gossiping},
		"MU753": {previewed(Previews{Drift: []Drift{{Resource: "LaunchTemplate/cp", Text: "the migration would widen SecurityGroups", OfMigration: true}}}), gossiping},
		"MU754": {previewed(Previews{StuckAddons: []StuckAddon{{Name: "networking.cilium.io", Text: "kOps cannot apply it", Fix: "remove the field", Blocks: true}}}), gossiping},
		"MU715": {withRun(RunInspection{Health: &Health{Cordoned: []string{workers}}}), withRun(RunInspection{Health: &Health{}})},
		"MU716": {withRun(RunInspection{EtcdControl: []EtcdControl{{Etcd: "main"}}}), withRun(RunInspection{EtcdControl: []EtcdControl{{Etcd: "main", HasMarker: true}}})},
		"MU717": {withVolumes(t, liveVolume, spareVolume), withVolumes(t, liveVolume)},
		"MU718": {both(gossiping, withFields(t, kmsPlugin)), both(gossiping, withFields(t, kmsPlugin+", encryptionConfig: true"))},
		"MU719": {withRun(RunInspection{NodeVolumes: []NodeVolume{{Name: "nvme-0", Claim: "data/ledger", Nodes: []string{"i-1"}}}}), gossiping},
		"MU722": {both(gossiping, withFields(t, ownRegistry)), both(hybrid, withFields(t, ownRegistry))},
		"MU723": {both(gossiping, func(in *Input) { cps(in).HealthCheckType = "ELB" }), gossiping},
		"MU724": {withRun(RunInspection{PodRefusal: "every pod needs the label team"}), gossiping},
		"MU725": {both(gossiping, func(in *Input) { in.Inspection.Previews.FullRoles = []FullRole{{workersRole, 11000}} }), gossiping},
		"MU726": {withRun(RunInspection{Webhooks: []Webhook{{Name: "policy.example.com", BlocksControlPlane: true}}}), gossiping},
		"MU727": {withRun(RunInspection{Webhooks: []Webhook{{Name: "policy.example.com"}}}), gossiping},
		"MU728": {withRun(RunInspection{Budgets: []Budget{{Namespace: "shop", Name: "web"}}}), gossiping},
		"MU729": {withRun(RunInspection{Protected: []Instance{{ID: "i-1", Group: masters}}}), gossiping},
		"MU760": {withProblem(PodIsLost), gossiping},
		"MU761": {withRun(RunInspection{ZonalVolumes: []ZonalVolume{{Claim: "shop/data", Zone: "a", Group: workers}}}), gossiping},
		"MU762": {withRun(RunInspection{NodeSettings: []NodeSetting{{Kind: NodeLabel, Group: workers, Key: "team", Value: "shop"}}}), gossiping},
		"MU763": {withProblem(DataOnNode), gossiping},
		"MU764": {withProblem(NextPodRefused), gossiping},
		"MU765": {withProblem(PodIsAwaited), gossiping},
		"MU766": {withProblem(MoveIsSlow), gossiping},
		"MU767": {withProblem(MoveIsStuck), gossiping},
		"MU768": {withProblem(DownWithNode), gossiping},
		"MU770": {withRun(RunInspection{InstanceSettings: []cloud.InstanceSetting{{Kind: cloud.SettingElasticIP, Group: workers, Instance: "i-1", Text: "Elastic IP 192.0.2.1"}}}), gossiping},
		"MU330": {both(gossiping, withFields(t, tolerantCoreDNS)), gossiping},
		"MU605": {func(in *Input) { in.Spec.DNSControllerGossip = &cluster.GossipConfig{} }, none},
		"MU606": {func(in *Input) { in.Spec.Terraform = true }, none},
		"MU720": {both(gossiping, legacyKarpenterGroup), gossiping},
		"MU721": {both(gossiping, instanceWithoutGroup), gossiping},
		"MU730": {withBoot(BootChain{Groups: map[string]GroupObjects{masters: {Missing: []string{"manifests/etcd/main-a.yaml"}}}}), none},
		"MU731": {withBoot(BootChain{Mismatches: []addons.Mismatch{{Name: "a", Manifest: "a/v1.yaml"}}}), none},
		"MU732": {withBoot(BootChain{Controller: ControllerImages{"k:1.36.2", "k:1.35.1"}}), withBoot(BootChain{Controller: ControllerImages{"k:1.36.2", "k:1.36.2"}})},
		"MU733": {func(in *Input) {
			in.Inspection.Previews.KeyProblems = []KeyProblem{{Resource: "Keypair/kubernetes-ca"}}
		}, none},
		"MU740": {dnsTypeReverted, none},
		"MU610": {both(gossiping, classicWithLog(&cluster.AccessLog{Bucket: "logs"})), both(gossiping, classicWithLog(nil))},
		"MU609": {func(in *Input) { in.Spec.API.LoadBalancer.EndsTLS = true }, none},
		"MU707": {func(in *Input) { in.Spec.Groups[0].Image = "ubuntu/" + focalAMI }, none},
		"MU708": {func(in *Input) {
			in.Inspection.Launches = map[string]cloud.LaunchCheck{in.Spec.Groups[0].Name: {Problems: []string{"server type cx22 can no longer be ordered in fsn1"}}}
		}, none},
		"MU607": {func(in *Input) { in.Spec.ExternalDNSProvider = "external-dns" }, none},
		"MU608": {both(gossiping, func(in *Input) { in.Spec.Cloud, in.Spec.API.LoadBalancer = cluster.Hetzner, nil }),
			both(gossiping, func(in *Input) { in.Spec.Cloud = cluster.Hetzner })},
	}
}

func withProblem(id string) func(*Input) {
	return withRun(RunInspection{Workloads: []WorkloadProblem{{ID: id, Workload: "shop/statefulset/ledger", Text: "it has a problem"}}})
}

func withBoot(b BootChain) func(*Input) { return func(in *Input) { in.Inspection.Boot = b } }

func TestEveryFindingAppearsAndGoesAway(t *testing.T) {
	cases := findingCases(t)
	for _, rule := range Rules() {
		t.Run(rule.ID, func(t *testing.T) {
			c, ok := cases[rule.ID]
			if !ok {
				t.Fatal("no test makes this finding appear")
			}
			in := healthy()
			c.with(&in)
			r := Run(in, nil)
			i := slices.IndexFunc(r.Findings, func(f Finding) bool { return f.ID == rule.ID })
			if i < 0 {
				t.Fatalf("does not appear among %v", ids(r))
			}
			f := r.Findings[i]
			if f.Observed == "" || f.Subject == "" || f.Why == "" || f.Next == "" || f.Link == "" || strings.Contains(f.Observed, "\n") {
				t.Errorf("finding %+v is not complete, or not one line", f)
			}
			in = healthy()
			c.without(&in)
			if r := Run(in, nil); slices.Contains(ids(r), rule.ID) {
				t.Errorf("does not go away: %v", ids(r))
			}
		})
	}
	for id := range cases {
		if _, ok := RuleOf(id); !ok {
			t.Errorf("a test for %s, which is no finding", id)
		}
	}
}

// The section "What it means" is optional, because most titles say it.
func TestEveryFindingHasAPage(t *testing.T) {
	for _, rule := range Rules() {
		page, err := os.ReadFile(filepath.Join("../../docs/findings", rule.ID+".md"))
		if err != nil {
			t.Error(err)
			continue
		}
		for _, want := range []string{"# " + rule.ID + ": " + rule.Title, "\n" + rule.ImpactSummary() + "\n", "## Why it matters", "## How to fix it", rule.Link} {
			if !strings.Contains(string(page), want) {
				t.Errorf("docs/findings/%s.md lacks %q", rule.ID, want)
			}
		}
		for line := range strings.SplitSeq(string(page), "\n") {
			if isCode := strings.HasPrefix(line, "    "); len(line) > 100 && !isCode {
				t.Errorf("docs/findings/%s.md has a line of %d columns: %s", rule.ID, len(line), line)
			}
		}
	}
	pages, err := filepath.Glob("../../docs/findings/MU*.md")
	if err != nil || len(pages) != len(Rules()) {
		t.Errorf("%d pages for %d findings, %v", len(pages), len(Rules()), err)
	}
}

func TestWhatThePodsDependOn(t *testing.T) {
	names := []string{"api.internal." + name}
	tests := []struct {
		name   string
		change change
		pods   []Workload
		want   []string
	}{
		{"a pod with a network of its own sees no hosts file", hybrid, []Workload{{Names: names, Pods: 1}}, nil},
		{"nothing changes the hosts file in None", func(*Input) {}, []Workload{{HostNetwork: true, Names: names, Pods: 1}}, nil},
		{"a pod that restarts protokube", func(*Input) {}, []Workload{{Namespace: "gpu", Owner: "pod x", Protokube: true, Pods: 1}}, []string{"MU326 gpu/pod x"}},
		{"with hosted DNS nobody reads the hosts file", func(in *Input) { in.Spec.DNSType, in.Spec.Name = cluster.DNSPublic, "atlas.example.com" },
			[]Workload{{HostNetwork: true, Names: names, Protokube: true, Pods: 1}}, nil},
	}
	for _, tt := range tests {
		in := healthy()
		tt.change(&in)
		in.Workloads = &Workloads{Pods: tt.pods}
		var got []string
		for _, f := range Run(in, nil).Findings {
			if f.ID == "MU325" || f.ID == "MU326" {
				got = append(got, f.ID+" "+f.Subject)
			}
		}
		if diff := cmp.Diff(tt.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", tt.name, diff)
		}
	}
}

func TestGapsWithOneReasonAreOneLine(t *testing.T) {
	got := describeFailedReads([]cloud.Gap{
		{What: "certificate", Subject: "a:443", Why: "timeout"}, {What: "addresses", Subject: "a", Why: "timeout"},
		{What: "certificate", Subject: "b:443", Why: "timeout"}, {What: "certificate", Subject: "c:443", Why: "refused"},
	})
	want := []string{"certificate of a:443, b:443: timeout", "addresses of a: timeout", "certificate of c:443: refused"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestWorstFindingsComeFirst(t *testing.T) {
	in := healthy()
	both(gossiping, func(in *Input) {
		nodes(in).Template.Boot = byAddress()
		nodes(in).Template.Boot.Servers = []string{"https://10.0.0.99:3988/"}
	})(&in)
	r := Run(in, nil)
	if r.Findings[0].ID != "MU501" || r.Findings[0].Severity != Critical {
		t.Errorf("first is %+v; want MU501", r.Findings[0])
	}
	if !slices.IsSortedFunc(r.Findings, func(a, b Finding) int {
		return slices.Index(Severities(), a.Severity) - slices.Index(Severities(), b.Severity)
	}) {
		t.Error("findings are not sorted by severity")
	}
}

func TestAnAcceptedFindingStaysAndDoesNotCount(t *testing.T) {
	day := func(s string) time.Time { d, _ := time.Parse(time.DateOnly, s); return d }
	accepted, err := ReadAcceptances([]byte("accept:\n- {id: MU310, subject: atlas.k8s.local, reason: ports are closed, until: 2026-12-01}\n"))
	if err != nil {
		t.Fatal(err)
	}
	for now, open := range map[string]bool{"2026-12-01": false, "2026-12-02": true} {
		in := healthy()
		hybrid(&in)
		in.Now = day(now).Add(23 * time.Hour)
		r := Run(in, accepted)
		if got := slices.ContainsFunc(r.UnacceptedFindings(High), func(f Finding) bool { return f.ID == "MU310" }); got != open {
			t.Errorf("on %s MU310 is open: %v; want %v", now, got, open)
		}
		if !slices.Contains(ids(r), "MU310") {
			t.Errorf("on %s MU310 is not listed", now)
		}
	}
	in := healthy()
	hybrid(&in)
	in.Now, accepted[0].Subject = day("2026-12-01"), "another"
	if !slices.ContainsFunc(Run(in, accepted).UnacceptedFindings(High), func(f Finding) bool { return f.ID == "MU310" }) {
		t.Error("an acceptance for another subject hides MU310")
	}
}

// An operator who wants to keep an edit has not agreed to lose it.
func TestKeepCoversOnlyAnEditThatCanBeMadeAgain(t *testing.T) {
	accepted, err := ReadAcceptances([]byte("accept:\n- {id: MU750, reason: x, until: 2027-01-01}\n- {id: MU750, keep: true, reason: x, until: 2027-01-01}\n"))
	if err != nil {
		t.Fatal(err)
	}

	now := accepted[0].Until.Add(-time.Hour)
	if a := findAcceptance(Finding{ID: harmfulDrift, CanBeMadeAgain: true}, accepted, now); a == nil || !a.Keep {
		t.Errorf("an edit that can be made again has the acceptance %+v", a)
	}
	if a := findAcceptance(Finding{ID: harmfulDrift}, accepted[1:], now); a != nil {
		t.Errorf("another change has the acceptance %+v", a)
	}
}

func TestReadAcceptancesRefusesWhatNobodyCouldMean(t *testing.T) {
	tests := []struct{ name, data, want string }{
		{"no yaml", "accept: [", "read the accepted findings"},
		{"a second document", "accept: []\n---\naccept: []\n", "line 3: a second document; a file of accepted findings must be a single document"},
		{"unknown field", "accept:\n- {id: MU310, reasn: x}\n", "reasn"},
		{"unknown id", "accept:\n- {id: MU999, reason: x, until: 2027-01-01}\n", "entry 1 (MU999): no finding has this ID"},
		{"no reason", "accept:\n- {id: MU310, until: 2027-01-01}\n", "entry 1 (MU310): reason is missing"},
		{"keep for another finding", "accept:\n- {id: MU310, keep: true, reason: x, until: 2027-01-01}\n", "entry 1 (MU310): keep is only for an edit of an add-on"},
		{"no end", "accept:\n- {id: MU310, reason: x}\n", `until is ""; give the last valid day`},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if _, err := ReadAcceptances([]byte(tt.data)); err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("ReadAcceptances = %v; want %q", err, tt.want)
			}
		})
	}
	if got, err := ReadAcceptances(nil); err != nil || len(got) != 0 {
		t.Errorf("an empty file: %v, %v; want nothing", got, err)
	}
}

func TestReadManifest(t *testing.T) {
	got, err := ReadManifest([]byte(`kind: Cluster
spec:
  networking: {cilium: {}}
  target: {terraform: {}}
  hooks:
  - null
  - name: wait.service
    requires: [protokube.service]
---
kind: List
items:
- kind: InstanceGroup
  metadata: {name: gpu}
  spec:
    additionalUserData:
    - {name: x, type: text/x-shellscript, content: "systemctl restart protokube"}
`))
	if err != nil {
		t.Fatal(err)
	}
	want := Manifest{Cilium: true, Permissions: iam.Spec{Read: true, On: []iam.Feature{iam.Termination}}, ProtokubeRefs: []string{"spec.additionalUserData of group gpu", "spec.hooks of the cluster"}}
	if diff := cmp.Diff(want, got, cmpopts.IgnoreFields(Manifest{}, "Spec")); diff != "" {
		t.Errorf("ReadManifest (-want +got):\n%s", diff)
	}
	if _, err := ReadManifest([]byte("a: [")); err == nil {
		t.Error("ReadManifest takes what is no YAML")
	}
}

// No number of applies gives workers an address: kOps up to 1.36.2 writes none.
func TestTerraformIsToBeCompletedBeforeItIsApplied(t *testing.T) {
	in := healthy()
	in.Spec.Terraform = true
	for _, f := range Run(in, nil).Findings {
		if f.ID == "MU606" && strings.Contains(f.Next, "muster patch terraform") {
			return
		}
	}
	t.Error("MU606 does not name the command that completes kOps's Terraform")
}

func leftover(in *Input) {
	in.Workloads = &Workloads{Leftovers: []Leftover{{Object: "Service kube-system/api-internal", KubectlArgs: shell.Command("-n kube-system delete service api-internal")}}}
}

func FuzzRead(f *testing.F) {
	for _, seed := range []string{
		"kind: Cluster\nspec:\n  networking: {cilium: {}}\n  hooks: [null, {before: [protokube.service]}]\n",
		"kind: List\nitems:\n- {kind: InstanceGroup, metadata: {name: a}, spec: {additionalUserData: [{content: protokube}]}}\n",
		"spec:\n  addons:\n  - {name: dns-controller.addons.k8s.io, manifestHash: e3b0}\n",
		"accept:\n- {id: MU310, reason: x, until: 2027-01-01}\n",
		"a: &a [*a]\n",
		"0\n\n0",
		"spec: !!int \"0\\n0\"\n",
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		for what, read := range map[string]func() error{
			"manifest": func() error { _, err := ReadManifest(data); return err },
			"channel":  func() error { _, err := addons.Parse(data); return err },
			"accepted": func() error { _, err := ReadAcceptances(data); return err },
		} {
			if err := read(); err != nil && strings.Contains(err.Error(), "\n") {
				t.Errorf("%s: %q is more than one line", what, err)
			}
		}
	})
}
