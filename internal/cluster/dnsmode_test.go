package cluster

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/kops"
)

const (
	gossipName = "atlas.k8s.local"
	hostedName = "atlas.example.com"
)

var (
	noBalancer  *LoadBalancer
	network     = &LoadBalancer{Type: LoadBalancerPublic, Class: LoadBalancerNetwork}
	endsTLS     = &LoadBalancer{Type: LoadBalancerPublic, Class: LoadBalancerNetwork, EndsTLS: true}
	classic     = &LoadBalancer{Type: LoadBalancerPublic, Class: LoadBalancerClassic}
	withoutType = &LoadBalancer{}
)

func spec(name string, dns DNSType, cloud Cloud, lb *LoadBalancer) *Cluster {
	return &Cluster{Name: name, DNSType: dns, Cloud: cloud, API: API{LoadBalancer: lb}}
}

// answers has the result of every predicate for one cluster under one release.
type answers struct {
	DNSMode                            DNSMode
	NoneDNS, LegacyGossip, Publishes   bool
	PublicDNS, PrivateDNS              bool
	BalancerForController, ConfigByAPI bool
}

func answersOf(c *Cluster, r kops.Release) answers {
	return answers{
		DNSMode:               c.DNSMode(r),
		NoneDNS:               c.UsesNoneDNS(),
		LegacyGossip:          c.UsesLegacyGossip(r),
		Publishes:             c.PublishesDNSRecords(r),
		PublicDNS:             c.UsesPublicDNS(r),
		PrivateDNS:            c.UsesPrivateDNS(r),
		BalancerForController: c.UsesLoadBalancerForKopsController(r),
		ConfigByAPI:           c.UseKopsControllerForNodeConfig(r),
	}
}

func TestPredicatesAnswerAsEachKopsRelease(t *testing.T) {
	// What never changes for a kind of cluster.
	none := answers{DNSMode: None, NoneDNS: true, BalancerForController: true, ConfigByAPI: true}
	public := answers{DNSMode: Public, Publishes: true, PublicDNS: true, ConfigByAPI: true}
	private := answers{DNSMode: Private, Publishes: true, PrivateDNS: true, ConfigByAPI: true}

	// Gossip under 1.34 and 1.35, where the hosted tests match too.
	oldGossip := answers{DNSMode: Gossip, LegacyGossip: true, PrivateDNS: true}
	oldGossipPublic := answers{DNSMode: Gossip, LegacyGossip: true, PublicDNS: true}
	oldGossipServed := answers{DNSMode: Gossip, LegacyGossip: true, PrivateDNS: true, ConfigByAPI: true}
	oldGossipBalanced := answers{DNSMode: Gossip, LegacyGossip: true, PrivateDNS: true, BalancerForController: true, ConfigByAPI: true}

	// Gossip under 1.36, and what 1.37 would say had it not refused.
	newGossip := answers{DNSMode: Gossip, LegacyGossip: true}
	hybrid := answers{DNSMode: Hybrid, LegacyGossip: true, BalancerForController: true, ConfigByAPI: true}
	refused := answers{DNSMode: Gossip, Publishes: true, PrivateDNS: true, ConfigByAPI: true}
	refusedPublic := answers{DNSMode: Gossip, Publishes: true, PublicDNS: true, ConfigByAPI: true}

	tests := []struct {
		name             string
		cluster          *Cluster
		to35, at36, at37 answers
	}{
		{"None wins over a gossip name", spec(gossipName, DNSNone, AWS, network), none, none, none},
		{"None with a hosted name is None", spec(hostedName, DNSNone, AWS, network), none, none, none},
		{"None without a dot in the name is None", spec("atlas", DNSNone, AWS, network), none, none, none},
		{"None claims the load balancer even when there is none", spec(gossipName, DNSNone, AWS, noBalancer), none, none, none},
		{"None does not look at the load balancer's class", spec(gossipName, DNSNone, AWS, classic), none, none, none},
		{"None on a cloud that has nothing else", spec(hostedName, DNSNone, Metal, noBalancer), none, none, none},

		{"a hosted name with type Public is public", spec(hostedName, DNSPublic, AWS, network), public, public, public},
		{"a hosted name without a type is public", spec(hostedName, "", AWS, noBalancer), public, public, public},
		{"a hosted name with type Private is private", spec(hostedName, DNSPrivate, GCE, network), private, private, private},
		{"bare k8s.local is not a gossip name", spec("k8s.local", DNSPrivate, AWS, network), private, private, private},
		{"a name that only contains the suffix is not a gossip name", spec("atlas.k8s.local.example.com", DNSPublic, AWS, network), public, public, public},

		{"AWS gossip with a network load balancer turns hybrid in 1.36", spec(gossipName, DNSPrivate, AWS, network), oldGossip, hybrid, refused},
		{"AWS gossip with a classic load balancer stays gossip", spec(gossipName, DNSPrivate, AWS, classic), oldGossip, newGossip, refused},
		{"AWS gossip with no class stays gossip, for that means classic", spec(gossipName, DNSPrivate, AWS, withoutType), oldGossip, newGossip, refused},
		{"AWS gossip without a load balancer stays gossip", spec(gossipName, DNSPrivate, AWS, noBalancer), oldGossip, newGossip, refused},
		{"gossip with type Public matches the public test up to 1.35", spec(gossipName, DNSPublic, AWS, classic), oldGossipPublic, newGossip, refusedPublic},
		{"gossip without a type matches the public test up to 1.35", spec(gossipName, "", AWS, classic), oldGossipPublic, newGossip, refusedPublic},
		{"a trailing dot does not hide a gossip name", spec(gossipName+".", DNSPrivate, AWS, network), oldGossip, hybrid, refused},

		{"GCE gossip with a load balancer boots through it before 1.36", spec(gossipName, DNSPrivate, GCE, withoutType), oldGossipBalanced, hybrid, refused},
		{"GCE gossip without a load balancer reads the state store", spec(gossipName, DNSPrivate, GCE, noBalancer), oldGossip, newGossip, refused},
		{"OpenStack gossip with a load balancer turns hybrid in 1.36", spec(gossipName, DNSPrivate, OpenStack, withoutType), oldGossip, hybrid, refused},
		{"OpenStack gossip without a load balancer stays gossip", spec(gossipName, DNSPrivate, OpenStack, noBalancer), oldGossip, newGossip, refused},
		{"Azure gossip with a load balancer turns hybrid in 1.36", spec(gossipName, DNSPrivate, Azure, withoutType), oldGossip, hybrid, refused},
		{"Azure gossip without a load balancer stays gossip", spec(gossipName, DNSPrivate, Azure, noBalancer), oldGossip, newGossip, refused},
		{"Hetzner gossip is served by kops-controller before 1.36", spec(gossipName, DNSPrivate, Hetzner, noBalancer), oldGossipServed, newGossip, refused},
		{"Hetzner gossip with a load balancer turns hybrid in 1.36", spec(gossipName, DNSPrivate, Hetzner, withoutType), oldGossipServed, hybrid, refused},
		{"Scaleway gossip is served by kops-controller before 1.36", spec(gossipName, DNSPrivate, Scaleway, noBalancer), oldGossipServed, newGossip, refused},
		{"Scaleway gossip with a load balancer turns hybrid in 1.36", spec(gossipName, DNSPrivate, Scaleway, withoutType), oldGossipServed, hybrid, refused},
		{"DigitalOcean gossip is served by kops-controller before 1.36", spec(gossipName, DNSPrivate, DigitalOcean, noBalancer), oldGossipServed, newGossip, refused},
		{"DigitalOcean gossip with a load balancer turns hybrid in 1.36", spec(gossipName, DNSPrivate, DigitalOcean, withoutType), oldGossipServed, hybrid, refused},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			want := map[kops.Release]answers{
				kops.Release134: tt.to35, kops.Release135: tt.to35, kops.Release136: tt.at36, kops.Release137: tt.at37,
			}
			for _, r := range kops.Releases() {
				if diff := cmp.Diff(want[r], answersOf(tt.cluster, r)); diff != "" {
					t.Errorf("under %s (-want +got):\n%s", r, diff)
				}
			}
		})
	}
}

func TestCloudsSupportTheDNSModesOfTheKopsMatrix(t *testing.T) {
	all := []DNSMode{None, Gossip, Public, Private}
	matrix := map[Cloud][]DNSMode{
		AWS:          all,
		Azure:        {None, Gossip},
		DigitalOcean: {None, Gossip, Public},
		GCE:          all,
		Hetzner:      {None, Gossip},
		Linode:       {None},
		Metal:        {None},
		OpenStack:    all,
		Scaleway:     {None, Gossip, Public},
		"alicloud":   nil,
		"":           nil,
	}
	for cloud, row := range matrix {
		in := map[DNSMode]bool{}
		for _, mode := range row {
			in[mode] = true
		}
		for _, r := range kops.Releases() {
			want := map[DNSMode]bool{
				None: in[None], Public: in[Public], Private: in[Private],
				Gossip: in[Gossip] && r != kops.Release137,
				Hybrid: in[Gossip] && r == kops.Release136,
			}
			for _, mode := range DNSModes() {
				if got := Supports(cloud, mode, r); got != want[mode] {
					t.Errorf("%s on %q under %s: got %v, want %v", mode, cloud, r, got, want[mode])
				}
			}
		}
	}
	if Supports(AWS, "mesh", kops.Release136) {
		t.Error("an unknown topology is supported")
	}
}

func TestDNSModesAreParsedByName(t *testing.T) {
	for _, want := range DNSModes() {
		if got, err := ParseDNSMode(string(want)); got != want || err != nil {
			t.Errorf("ParseTopology(%q) = %q, %v", want, got, err)
		}
	}
	for _, s := range []string{"", "None", "dns"} {
		if got, err := ParseDNSMode(s); err == nil {
			t.Errorf("ParseTopology(%q) = %q, want an error", s, got)
		}
	}
}

func TestReleasesAreReadFromKopsVersions(t *testing.T) {
	tests := []struct {
		name, version string
		want          kops.Release // 0 for an error
	}{
		{"a release line", "1.36", kops.Release136},
		{"a release", "1.35.2", kops.Release135},
		{"a release with its v", "v1.34.3", kops.Release134},
		{"a later pre-release", "1.37.0-beta.1", kops.Release137},
		{"the first alpha of 1.37 still has gossip", "v1.37.0-alpha.1", kops.Release136},
		{"another alpha of 1.37", "1.37.0-alpha.10", kops.Release137},
		{"an older release", "1.33.1", 0},
		{"a release that is not out", "1.38.0", 0},
		{"another major version", "2.36.0", 0},
		{"a word", "stable", 0},
		{"nothing", "", 0},
		{"a sign instead of a number", "1.+36", 0},
		{"too many parts", "1.36.2.1", 0},
		{"an empty part", "1.36.", 0},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			got, err := kops.ParseRelease(tt.version)
			if got != tt.want || (err == nil) != (tt.want != 0) {
				t.Errorf("ParseRelease(%q) = %v, %v; want %v", tt.version, got, err, tt.want)
			}
		})
	}
}

func TestUnknownReleasesFollowTheirNearestNeighbour(t *testing.T) {
	c := spec(gossipName, DNSPrivate, AWS, network)
	for r, neighbour := range map[kops.Release]kops.Release{0: kops.Release134, 29: kops.Release134, 38: kops.Release137, -1: kops.Release134} {
		if got, want := answersOf(c, r), answersOf(c, neighbour); got != want {
			t.Errorf("%s answers %+v, %s %+v", r, got, neighbour, want)
		}
	}
}

func TestTheDeadlineAgreesWithTheRules(t *testing.T) {
	for _, r := range kops.Releases() {
		if got, want := r.Has(kops.Hybrid), r == kops.MigrationRelease; got != want {
			t.Errorf("%s knows hybrid: %v, but the migration needs %s", r, got, kops.MigrationRelease)
		}
		if got, want := !r.Has(kops.Gossip), r >= kops.FirstReleaseWithoutGossip; got != want {
			t.Errorf("%s refuses gossip: %v, but the first to refuse is %s", r, got, kops.FirstReleaseWithoutGossip)
		}
	}
	if kops.FirstReleaseWithoutGossip != kops.MigrationRelease+1 {
		t.Errorf("%s is not the last release before %s", kops.MigrationRelease, kops.FirstReleaseWithoutGossip)
	}
	text, err := kops.MigrationRelease.MarshalText()
	if string(text) != "1.36" || err != nil {
		t.Errorf("the migration's release marshals as %q, %v; want 1.36", text, err)
	}
	if kops.GossipDeprecatedRelease.String() != "1.29" {
		t.Errorf("gossip is deprecated since kOps %s, want 1.29", kops.GossipDeprecatedRelease)
	}
}
