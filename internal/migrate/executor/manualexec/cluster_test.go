package manualexec

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/executor/check/controllerprobe"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
)

// exposed is a cluster of kOps 1.35 after port 3988 was exposed: its kops-controller has
// no /healthz, so that the load balancer calls its target unhealthy.
type exposed struct {
	seen cloud.Observation
	err  error
}

func (e *exposed) Seeds(context.Context) ([]netip.Addr, error) { return nil, cloud.ErrNotFound }

func (e *exposed) Observe(context.Context) (*cloud.Observation, error) { return &e.seen, nil }

func (e *exposed) Probe(context.Context, []netip.Addr) (map[netip.Addr]error, error) {
	return nil, e.err
}

// A step that somebody applies is seen to be done by what the control-plane nodes answer:
// the load balancer's check fails until they are replaced.
func TestAnExposedPortIsSeenViaTerraform(t *testing.T) {
	manifest, err := os.ReadFile("../../../../examples/atlas.k8s.local.yaml")
	if err != nil {
		t.Fatal(err)
	}
	spec, err := cluster.Parse("atlas.yaml", manifest)
	if err != nil {
		t.Fatal(err)
	}
	var st mem.Store
	layout := store.Paths(spec.Name)
	for doc := range strings.SplitSeq(string(manifest), "\n---\n") {
		key := layout.Config()
		if strings.Contains(doc, "kind: InstanceGroup") {
			one := doc[strings.Index(doc, "  name: ")+len("  name: "):]
			name, _, _ := strings.Cut(one, "\n")
			key = layout.Group(name)
		}
		if _, err := st.Put(t.Context(), key, []byte(doc), store.Absent); err != nil {
			t.Fatal(err)
		}
	}
	member := spec.GroupsOf(cluster.RoleControlPlane)[0].Name
	boot := &cloud.BootConfig{Cluster: spec.Name, Group: member, Role: cluster.RoleControlPlane, KopsVersion: "1.35.2"}
	snapshot := func(err error) *exposed {
		return &exposed{err: err, seen: cloud.Observation{
			Cluster: spec.Name, Cloud: cluster.AWS,
			Groups: []cloud.Group{{
				Name: member, Role: cluster.RoleControlPlane, Desired: 1, Template: cloud.Template{Boot: boot},
				Instances: []cloud.Instance{{ID: "i-1", Addr: netip.MustParseAddr("172.20.0.4"), State: "running", Generation: cloud.GenerationNew}},
			}},
			LoadBalancers: []cloud.LoadBalancer{{Name: "api", Class: "network", Listeners: []cloud.Listener{
				{Port: 443, Check: "TCP", Targets: []cloud.Target{{ID: "i-1", Port: 443, Health: cloud.TargetHealthy}}},
				{Port: kops.ControllerPort, Check: "HTTPS /healthz", Targets: []cloud.Target{{ID: "i-1", Port: kops.ControllerPort, Health: cloud.TargetUnhealthy}}},
			}}},
		}}
	}
	observeOnce := func(w *exposed) (done cloud.Answer, err error) {
		problem := problem.FromSpec(spec, kops.Release135, plan.Options{To: cluster.Hybrid, Via: plan.Terraform})
		r := observer{Env: step.NewEnv(step.Config{Store: &st, Provider: w}), Spec: spec, Plan: plan.Plan{Problem: problem}, controllers: &controllerprobe.Cache{Prober: w}}
		seen, err := r.observe(t.Context())
		if err != nil {
			return "", err
		}
		_, done, err = problem.Remaining("expose", seen.States)
		return done, err
	}
	if done, err := observeOnce(snapshot(nil)); done != cloud.Yes || err != nil {
		t.Errorf("exposed: %s, %v; want yes", done, err)
	}
	if _, err := observeOnce(snapshot(errors.New("no kubeconfig"))); err == nil || !strings.Contains(err.Error(), "(check --kubeconfig): no kubeconfig") {
		t.Errorf("got %v; want why it cannot be told, and what to give", err)
	}
}
