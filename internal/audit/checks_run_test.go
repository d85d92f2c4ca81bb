package audit

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// withRun returns a gossip cluster of which that much was inspected.
func withRun(run RunInspection) change {
	return both(gossiping, func(in *Input) { in.Inspection.Run = run })
}

// withFreeAddresses returns a gossip cluster whose workers surge in subnets with that many free addresses.
func withFreeAddresses(surge, perNode int, free ...int) change {
	return both(gossiping, func(in *Input) {
		capacity := &Capacity{Surge: map[string]int{workers: surge}}
		for n, count := range free {
			s := cloud.Subnet{ID: "subnet-" + string(rune('a'+n)), CIDR: netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 0, byte(n), 0}), 24), Free: count}
			capacity.Subnets, nodes(in).Subnets = append(capacity.Subnets, s), append(nodes(in).Subnets, s.ID)
		}
		for n := range nodes(in).Instances {
			nodes(in).Instances[n].AddressCount = perNode
		}
		in.Inspection.Run.Capacity = capacity
	})
}

// outcome returns the upgrade's blockers with their advice, its warnings and its other expectations as text.
func outcome(c change, to cluster.DNSMode) string {
	in := healthy()
	c(&in)
	r := in.newReport()
	checkRunPreconditions(in, &r)
	var lines []string
	for _, f := range r.Findings {
		if in.applyRuleDefaults(&f); f.BlocksMigrationTo(to) {
			lines = append(lines, "blocker "+f.ID+": "+f.Observed+"; "+f.Next)
		}
	}
	for _, e := range r.Expect {
		lines = append(lines, e.Text)
	}
	return strings.Join(lines, "\n")
}

// wantOutcome expects one line that begins with want, or none if want is empty.
func wantOutcome(t *testing.T, c change, to cluster.DNSMode, want string) {
	t.Helper()
	if got := outcome(c, to); !strings.HasPrefix(got, want) || (got == "") != (want == "") || strings.Contains(got, "\n") {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestOnlyASubnetWithoutRoomForAnInstanceBlocksASurge(t *testing.T) {
	for name, tt := range map[string]struct {
		change change
		want   string
	}{
		"full":                      {withFreeAddresses(1, 1, 0, 0), "blocker MU711"},
		"room in another zone":      {withFreeAddresses(1, 1, 0, 1), ""},
		"full, without a surge":     {withFreeAddresses(0, 1, 0), ""},
		"room for half the surge":   {withFreeAddresses(2, 1, 1), "warning: " + workers + " has too few free IP addresses to surge by 2"},
		"no room for a node's pods": {withFreeAddresses(1, 30, 20, 20), "warning: " + workers + " has too few free IP addresses to surge by 1, at 30 per node"},
		"a surge above the size":    {withFreeAddresses(10, 1, 2), ""},
		"an IPv6-only subnet":       {both(withFreeAddresses(1, 1, 0), func(in *Input) { nodes(in).Subnets = append(nodes(in).Subnets, "subnet-ipv6") }), ""},
	} {
		t.Run(name, func(t *testing.T) { wantOutcome(t, tt.change, cluster.None, tt.want) })
	}
}

func TestANewLoadBalancerNeedsEightAddressesInTheSubnetsThatKopsChooses(t *testing.T) {
	const subnets = `kind: Cluster
apiVersion: kops.k8s.io/v1alpha2
spec:
  subnets:
  - {name: private, type: Private, zone: a, id: subnet-a}
  - {name: public, type: Public, zone: a, cidr: 10.0.1.0/24}
  - {name: utility, type: Utility, zone: a, cidr: 10.0.2.0/24}
  api: `
	for name, tt := range map[string]struct {
		api  string
		free []int
		want string
	}{
		"public":               {"{loadBalancer: {type: Public}}", []int{8, 8, 7}, "blocker MU711: a new NLB needs 8 free IP addresses in each of its subnets: subnet-c"},
		"public, others full":  {"{loadBalancer: {type: Public}}", []int{0, 0, 8}, ""},
		"internal":             {"{loadBalancer: {type: Internal}}", []int{7, 8, 8}, "blocker MU711"},
		"named":                {"{loadBalancer: {type: Public, subnets: [{name: public}]}}", []int{8, 7, 8}, "blocker MU711"},
		"with a fixed address": {"{loadBalancer: {type: Internal, subnets: [{name: private, privateIPv4Address: 10.0.0.9}]}}", []int{1, 8, 8}, ""},
		"none in the spec":     {"{}", []int{7, 8, 8}, "warning: a new NLB"},
	} {
		t.Run(name, func(t *testing.T) {
			spec, err := cluster.ParseKopsSpec([]byte(subnets + tt.api))
			if err != nil {
				t.Fatal(err)
			}
			existing := both(withFreeAddresses(0, 1, tt.free...), func(in *Input) { in.Manifest.Spec = spec })
			wantOutcome(t, existing, cluster.None, "")
			wantOutcome(t, both(existing, func(in *Input) {
				if in.Cloud.LoadBalancers = nil; tt.api == "{}" {
					in.Spec.API.LoadBalancer = nil
				}
			}), cluster.None, tt.want)
		})
	}
}

func TestAnOldBackupWarnsAndNeverBlocks(t *testing.T) {
	backup := func(etcd string, age, interval time.Duration) Backup {
		return Backup{Etcd: etcd, Store: "s3://b", Found: age > 0, Age: age, Interval: interval}
	}
	const usual = 15 * time.Minute
	for want, backups := range map[string][]Backup{
		"the latest backup of etcd cluster main is 6 min old":           {backup("main", 6*time.Minute, usual), backup("events", 0, usual)},
		"the latest backup of etcd cluster main is 20 h":                {backup("main", 20*time.Hour, 24*time.Hour)},
		"warning: the latest backup of etcd cluster main is 3 days old": {backup("main", 80*time.Hour, usual)},
		"warning: etcd cluster cilium has no backup in s3://b":          {backup("main", time.Minute, usual), backup("cilium", 0, usual)},
	} {
		wantOutcome(t, withRun(RunInspection{Backups: backups}), cluster.None, want)
	}
}

func TestWarningsComeBeforeOtherExpectations(t *testing.T) {
	var r Report
	r.addExpectation("c", "")
	r.warn("a", "")
	r.warn("b", "")
	if got := r.Expect[0].Topic + r.Expect[1].Topic + r.Expect[2].Topic; got != "abc" {
		t.Errorf("order %s", got)
	}
}

func TestSuspendedProcessesAreReportedOnce(t *testing.T) {
	inAWS := func(in *Input) { nodes(in).ID, nodes(in).Suspended = "asg", []string{"Launch"} }
	inSpec := func(processes ...string) change {
		return func(in *Input) { in.Spec.Groups[1].SuspendProcesses = processes }
	}
	const bySpec = "blocker MU713: spec.suspendProcesses of " + workers + " has "
	for name, tt := range map[string]struct {
		change change
		want   string
	}{
		"in AWS":                 {inAWS, "blocker MU713: the Auto Scaling group of " + workers + " has Launch suspended"},
		"in both":                {both(inAWS, inSpec("Launch")), bySpec + "Launch,"},
		"in a manifest":          {both(inSpec("AZRebalance", "HealthCheck"), func(in *Input) { in.Cloud, in.Store = nil, nil }), bySpec + "HealthCheck,"},
		"of the control plane":   {func(in *Input) { cps(in).Suspended = []string{"Terminate"} }, "blocker MU713"},
		"behind a load balancer": {both(inSpec("AddToLoadBalancer"), func(in *Input) { in.Spec.Groups[1].ExternalLoadBalancers = true }), bySpec + "AddToLoadBalancer"},
		"harmless processes":     {inSpec("AZRebalance", "AddToLoadBalancer"), ""},
		"an empty group":         {both(inAWS, func(in *Input) { nodes(in).Desired, nodes(in).Instances = 0, nil }), ""},
	} {
		t.Run(name, func(t *testing.T) {
			wantOutcome(t, both(gossiping, tt.change), cluster.Hybrid, tt.want)
			in := healthy()
			both(gossiping, tt.change)(&in)
			if found := ids(Run(in, nil)); tt.want != "" && slices.Contains(found, "MU501") {
				t.Errorf("reported twice: %v", found)
			}
		})
	}
	in := healthy()
	inAWS(&in)
	if found := ids(Run(in, nil)); !slices.Equal(found, []string{"MU501"}) {
		t.Errorf("without a migration ahead: %v", found)
	}
}

func TestAGroupThatTheOperatorReplacesIsAnnounced(t *testing.T) {
	manual := func(in *Input) { in.Spec.Groups[1].RollingUpdate.Manual = true }
	wantOutcome(t, both(gossiping, manual), cluster.None, "the run waits until you have replaced the nodes of "+workers)
	wantOutcome(t, manual, cluster.None, "")
}
