package audit

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/audit/iam"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

func TestAKopsThatIsNotKnownIsJudgedByTheNearestThatIs(t *testing.T) {
	tests := []struct{ version, observed string }{
		{"1.30.4", `the kOps version "1.30.4" is not one that Muster knows; the audit applies the rules of kOps 1.34`},
		{"v1.39.0-beta.1", `the kOps version "v1.39.0-beta.1" is not one that Muster knows; the audit applies the rules of kOps 1.37`},
		{"1.99999999999999999999", `the kOps version "1.99999999999999999999" is not one that Muster knows; the audit applies the rules of kOps 1.35`},
		{"main", `the kOps version "main" is not one that Muster knows; the audit applies the rules of kOps 1.35`},
		{"", "the kOps version is unknown"},
	}
	for _, tt := range tests {
		in := healthy()
		gossiping(&in)
		in.Version = tt.version
		r := Run(in, nil)
		i := slices.IndexFunc(r.Findings, func(f Finding) bool { return f.ID == "MU103" })
		if i < 0 || r.Findings[i].Observed != tt.observed {
			t.Errorf("kOps %q: %+v; want MU103 with %q", tt.version, r.Findings, tt.observed)
		}
		// To kOps 1.36 the spec is hybrid, for its load balancer; its nodes show what it is.
		if r.DNSMode != cluster.Gossip || r.DNSModeBefore136 != "" {
			t.Errorf("kOps %q: topology %s", tt.version, r.DNSMode)
		}
		if !slices.Contains(ids(r), "MU201") {
			t.Errorf("kOps %q: permissions were not judged: %v", tt.version, ids(r))
		}
	}
}

// Without these permissions new pods get no addresses, so the audit must not advise removing them.
func TestPermissionsOfThePodNetworkAreNotExcess(t *testing.T) {
	in := healthy()
	in.Manifest.Permissions = iam.Spec{Read: true}.With(iam.Calico, iam.AmazonVPC)
	in.Cloud.Roles[1].Policies = map[string]string{workersRole: `{"Version":"2012-10-17","Statement":[
		{"Effect":"Allow","Action":"ec2:CreateTags","Resource":"arn:aws:ec2:*:*:network-interface/*"},
		{"Effect":"Allow","Resource":"*","Action":["ec2:AssignPrivateIpAddresses","ec2:AttachNetworkInterface","ec2:CreateNetworkInterface","ec2:DeleteNetworkInterface",
			"ec2:DescribeInstances","ec2:DescribeInstanceTypes","ec2:DescribeNetworkInterfaces","ec2:DescribeSubnets","ec2:DescribeTags","ec2:DetachNetworkInterface",
			"ec2:ModifyNetworkInterfaceAttribute","ec2:UnassignPrivateIpAddresses"]}]}`}
	r := Run(in, nil)
	if got := outlooks(r); !slices.Equal(got, []string{"MU201 nothing stays"}) || r.Findings[0].Severity != Info || !strings.Contains(r.Findings[0].Observed, "Amazon VPC CNI requires") {
		t.Errorf("findings %v, %+v; want one, for information", got, r.Findings)
	}
}

func TestASecretThatMemberlistIgnoresIsNoPassword(t *testing.T) {
	in := healthy()
	hybrid(&in)
	in.Spec.Gossip = secretSpec(t)
	in.Spec.Gossip.Protocol, in.Spec.Gossip.Listen = cluster.ProtocolMemberlist, netip.MustParseAddrPort("0.0.0.0:4999")
	i := slices.IndexFunc(Run(in, nil).Findings, func(f Finding) bool { return f.ID == "MU310" })
	if i < 0 {
		t.Fatal("no MU310")
	}
	if got := Run(in, nil).Findings[i].Observed; !strings.Contains(got, "memberlist, which ignores the secret") || !strings.Contains(got, "port 4999") {
		t.Errorf("observed %q", got)
	}
}

func TestThePublicNameIsNoForeignName(t *testing.T) {
	in := healthy()
	hybrid(&in)
	in.Mesh["api.example.com"] = []netip.Addr{cpAddr}
	if !slices.Contains(ids(Run(in, nil)), "MU320") {
		t.Error("a name that the spec does not have: no MU320")
	}
	in.Spec.API.PublicName = "API.example.com."
	if slices.Contains(ids(Run(in, nil)), "MU320") {
		t.Error("spec.masterPublicName is called foreign")
	}
}

func TestCiliumSeesTheHostsFileWhereKopsMountsIt(t *testing.T) {
	for version, want := range map[string]bool{"1.34.5": true, "1.35.1": true, "1.35.2": false, "v1.35.3": false, "1.36.2": true, "": true} {
		in := healthy()
		hybrid(&in)
		in.Version, in.Manifest.Cilium = version, true
		if got := slices.Contains(ids(Run(in, nil)), "MU324"); got != want {
			t.Errorf("kOps %q: MU324 %v; want %v", version, got, want)
		}
	}
}

// An address that no observed instance has may be that of one that was not read.
func TestAddressesAreDeadOnlyIfAllInstancesWereRead(t *testing.T) {
	in := healthy()
	in.Hosts["i-2"] = hostsOf(nowhere)
	nodes(&in).Template.Boot.APIServerIPs = []string{lbAddr.String(), nowhere.String()}
	dead := func() (got []string) {
		for _, id := range ids(Run(in, nil)) {
			if id == "MU321" || id == "MU322" {
				got = append(got, id)
			}
		}
		return got
	}
	if diff := cmp.Diff([]string{"MU321", "MU322"}, dead()); diff != "" {
		t.Errorf("all instances read (-want +got):\n%s", diff)
	}
	in.Cloud.Gaps = []cloud.Gap{{What: "instances", Why: "denied"}}
	if diff := cmp.Diff([]string(nil), dead()); diff != "" {
		t.Errorf("instances not read (-want +got):\n%s", diff)
	}
}

func TestLoadBalancersThatWereNotReadAreNotNone(t *testing.T) {
	in := Input{Cloud: &cloud.Observation{Gaps: []cloud.Gap{{What: "load balancers", Why: "no answer within the deadline"}}}}
	if addrs, known := in.balancerAddrs(); known {
		t.Errorf("addresses %v count as all that there are", addrs)
	}
	in.Cloud.Gaps = nil
	in.Cloud.LoadBalancers = []cloud.LoadBalancer{{Class: "network", Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.1")}}}
	if _, known := in.balancerAddrs(); !known {
		t.Error("what was read counts as unknown")
	}
}

func TestAHostsFileClearsItsOwnNodeOnly(t *testing.T) {
	in := healthy()
	if got := Run(in, nil).Unknown; len(got) != 0 {
		t.Errorf("all files read, and not seen is %q", got)
	}
	delete(in.Hosts, "i-1")
	if diff := cmp.Diff([]string{"/etc/hosts of 1 of 3 nodes: pass --hosts and copies of the files"}, Run(in, nil).Unknown); diff != "" {
		t.Errorf("not seen (-want +got):\n%s", diff)
	}
}

func TestALostNodeIsAHighFinding(t *testing.T) {
	for want, file := range map[string]HostsFile{
		"/etc/hosts has no address for api.internal." + name:                                                          {},
		`the line "10.0.0.10:443 api.internal.` + name + `" for api.internal.` + name + " in /etc/hosts is malformed": {Malformed: "10.0.0.10:443 api.internal." + name},
	} {
		in := healthy()
		gossiping(&in)
		in.Hosts["i-2"] = file
		i := slices.IndexFunc(Run(in, nil).Findings, func(f Finding) bool { return f.ID == "MU327" })
		if i < 0 {
			t.Errorf("no finding where %s", want)
			continue
		}
		if f := Run(in, nil).Findings[i]; f.Severity != High || f.Subject != "i-2" || f.Observed != want {
			t.Errorf("got %s %s: %s\nwant high i-2: %s", f.Severity, f.Subject, f.Observed, want)
		}
	}
}

// kOps 1.36.2, pkg/model/awsmodel/api_loadbalancer.go:138-167: with sslCertificate, listener 443 is of protocol TLS.
func TestWorkersDoNotJoinThroughAListenerThatEndsTLS(t *testing.T) {
	in := healthy()
	in.Cloud.LoadBalancers[0].Listeners[0].Protocol = "TLS"
	g := groupNamed(t, Run(in, nil), workers)
	if g.Joinable != DoesNotJoin || g.BrokenLink != LinkAPI {
		t.Errorf("got %s, broken link %q; want that no worker joins for %s", g.Joinable, g.BrokenLink, LinkAPI)
	}
}

// kOps 1.36.2, upup/pkg/fi/nodeup/command.go:154: the hash is checked wherever the configuration was read.
func TestATemplateHasToPinTheStoredNodeConfiguration(t *testing.T) {
	in := healthy()
	in.Store.NodeConfigs[masters] = NodeConfig{Hash: "of now"}
	if g := groupNamed(t, Run(in, nil), masters); g.Joinable != DoesNotJoin || g.BrokenLink != LinkHash {
		t.Errorf("control plane: %s, broken link %q", g.Joinable, g.BrokenLink)
	}
	in = healthy()
	gossiping(&in)
	in.Store.NodeConfigs[workers] = NodeConfig{Hash: "of now", Gossip: true}
	if g := groupNamed(t, Run(in, nil), workers); g.Joinable != DoesNotJoin || g.BrokenLink != LinkHash {
		t.Errorf("gossiping workers: %s, broken link %q", g.Joinable, g.BrokenLink)
	}
}

// kOps writes kops-version.txt before it changes anything else (1.36.2, pkg/model/config.go:39).
func TestAPartialUpdateDoesNotChangeTheDNSMode(t *testing.T) {
	in := healthy()
	gossiping(&in)
	in.Version = "1.36.2"
	if r := Run(in, nil); r.DNSMode != cluster.Gossip {
		t.Errorf("every node gossips, and the topology is %s", r.DNSMode)
	}
	nodes(&in).Template.Boot.KopsVersion = "" // a mirror's URL does not show the version
	if r := Run(in, nil); r.DNSMode != cluster.Gossip {
		t.Errorf("every node gossips, the templates do not say by which kOps, and the topology is %s", r.DNSMode)
	}
	nodes(&in).Template.Boot = byAddress()
	if r := Run(in, nil); r.DNSMode != cluster.Hybrid {
		t.Errorf("new workers go by addresses, and the topology is %s", r.DNSMode)
	}
}

func TestAMeshWithoutTheAPILetsNoWorkerJoin(t *testing.T) {
	const api = "api.internal." + name
	for what, tt := range map[string]struct {
		mesh  map[string][]netip.Addr
		joins bool
	}{
		"not seen":            {nil, true},
		"a live address":      {map[string][]netip.Addr{api: {nowhere, cpAddr}}, true},
		"no record":           {map[string][]netip.Addr{}, false},
		"a dead address only": {map[string][]netip.Addr{api: {nowhere}}, false},
	} {
		in := healthy()
		gossiping(&in)
		in.Mesh = tt.mesh
		if found := Run(in, nil).NodesAtRisk(); (len(found) == 0) != tt.joins || !tt.joins && !strings.Contains(found[0].Observed, "gossip has no API server address") {
			t.Errorf("%s: got %+v; want workers that join: %v", what, found, tt.joins)
		}
	}
}

func TestAPublicNLBThatIsOpenOnKopsControllersPortIsAWarningBeforeTheStart(t *testing.T) {
	for scheme, want := range map[string]bool{"public": true, "internal": false} {
		in := healthy()
		in.Cloud.LoadBalancers[0].Scheme, in.Cloud.LoadBalancers[0].SecurityGroups = scheme, []string{"sg-1"}
		in.Cloud.Network.Rules = append(in.Cloud.Network.Rules, cloud.Rule{From: cloud.PartyAnyone, To: partyLB, Protocol: "all", High: 65535})
		if got := slices.ContainsFunc(Run(in, nil).Warnings(), func(f Finding) bool { return f.ID == "MU315" }); got != want {
			t.Errorf("%s: warned %t", scheme, got)
		}
	}
}
