package observe_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

const manifest = `apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata: {name: lyra.k8s.local}
spec:
  api: {loadBalancer: {class: Network, type: Public}}
  cloudProvider: aws
  networkCIDR: 10.80.0.0/16
  networking: {cilium: {etcdManaged: false}}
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
spec: {role: Node, minSize: 1, maxSize: 4, subnets: [a]}
`

// lyra is a cluster that gossips, seen after the kOps of version last wrote to its store; its templates are those of kOps 1.35.
func lyra(t *testing.T, version string, edit ...string) *observe.Cluster {
	t.Helper()
	text := []byte(strings.NewReplacer(edit...).Replace(manifest))
	spec, err := cluster.Parse("lyra.yaml", text)
	if err != nil {
		t.Fatal(err)
	}
	features, err := audit.ReadManifest(text)
	if err != nil {
		t.Fatal(err)
	}
	group := func(name string, role cluster.Role) cloud.Group {
		return cloud.Group{
			Name: name, Role: role,
			Template:  cloud.Template{Boot: &cloud.BootConfig{ConfigBase: "s3://state/lyra.k8s.local", KopsVersion: "1.35.2"}},
			Instances: []cloud.Instance{{ID: "i-" + name, State: "running", Generation: cloud.GenerationNew}},
		}
	}
	healthy := []cloud.Target{{ID: "i-masters", Health: cloud.TargetHealthy}}
	return &observe.Cluster{Spec: spec, Manifest: text, Features: features, Version: version, Cloud: &cloud.Observation{
		Cluster: spec.Name, Cloud: cluster.AWS,
		Groups: []cloud.Group{group("masters", cluster.RoleControlPlane), group("nodes", cluster.RoleNode)},
		LoadBalancers: []cloud.LoadBalancer{{Name: "api", Class: "network", Listeners: []cloud.Listener{
			{Port: 443, Targets: healthy}, {Port: kops.ControllerPort, Targets: healthy},
		}}},
	}}
}

func problem(t *testing.T, c *observe.Cluster) plan.Problem {
	t.Helper()
	p, _, err := c.Problem(plan.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// kOps writes its version to the store before it changes anything else.
func TestHalfAnUpdateOfKopsMakesNoHybrid(t *testing.T) {
	for version, assumed := range map[string]string{"1.36.2": "", "1.35.2": "", "": ""} {
		c := lyra(t, version)
		p := problem(t, c)
		if audited := c.Audit().DNSMode(); p.From != cluster.Gossip || p.From != audited || p.Assumed != assumed {
			t.Errorf("store of kOps %q: plan says %s of kOps %q, audit says %s; want gossip", version, p.From, p.Assumed, audited)
		}
	}
}

func TestAPlanReportsWhichReleaseItAssumes(t *testing.T) {
	c := lyra(t, "")
	c.Cloud.Groups[1].Template.Boot.KopsVersion = ""
	p := problem(t, c)
	found, err := plan.Find(t.Context(), p)
	if err != nil {
		t.Fatal(err)
	}
	if p.From != cluster.Gossip || found.Certificate == nil || !slices.Contains(found.Certificate.Assumptions, "kOps 1.35 last updated the cluster (Muster could not read the version)") {
		t.Errorf("from %s, taken for granted: %+v", p.From, found.Certificate)
	}
}

// A step exposes what is missing: expose or, where it comes first, kOps's update of the control plane.
func TestPort3988AloneIsNotEnoughForCiliumWithAnEtcdOfItsOwn(t *testing.T) {
	served := func(c *observe.Cluster) bool {
		return !slices.ContainsFunc(problem(t, c).Starts, func(s plan.Start) bool { return !s.State.NLBServesKopsController })
	}
	if !served(lyra(t, "1.35.2")) {
		t.Error("something is to be exposed although nothing is missing")
	}
	c := lyra(t, "1.35.2", "etcdManaged: false", "etcdManaged: true")
	if served(c) {
		t.Error("port 4003 is missing, and nothing would expose it")
	}
	lb := &c.Cloud.LoadBalancers[0]
	lb.Listeners = append(lb.Listeners, cloud.Listener{Port: kops.CiliumEtcdPort, Targets: lb.Listeners[0].Targets})
	if !served(c) {
		t.Error("something is to be exposed although both ports are served")
	}
}

func TestAnOldKopsIsABlockerThatNamesTheFirstStage(t *testing.T) {
	c := lyra(t, "1.28.5")
	c.Spec.KubernetesVersion = "1.28.9"
	p, _, err := c.Problem(plan.Options{})
	if err != nil {
		t.Fatal(err)
	}
	observe.CheckUpgrade(c.Audit(), &p)
	if got, want := strings.Join(p.Blocked, "\n"), "first to kOps 1.29.2 with Kubernetes 1.29.15"; !strings.Contains(got, want) {
		t.Errorf("got blockers %q, want %q", got, want)
	}
}

// kOps never deletes a node configuration, and releases before 1.26 had another folder for the control plane.
func TestLeftoverNodeConfigurationsAreIgnored(t *testing.T) {
	l := newLiveCluster(t)
	l.put(t, "igconfig/control-plane/masters/nodeupconfig.yaml", "usesLegacyGossip: true")
	l.put(t, "igconfig/master/masters/nodeupconfig.yaml", "{}")
	l.put(t, "igconfig/node/deleted/nodeupconfig.yaml", "{}")
	c, err := observe.ReadStore(t.Context(), l.store, "lyra.k8s.local")
	if err != nil {
		t.Fatal(err)
	}
	if len(c.Configs) != 1 || !c.Configs["masters"].Gossip {
		t.Errorf("got %+v, want only the current configuration of masters", c.Configs)
	}
}
