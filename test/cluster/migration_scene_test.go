package cluster

import (
	"context"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/gossip"
	"github.com/muster-dev/muster/internal/migrate/report"
	"github.com/muster-dev/muster/internal/testing/apitest"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// realScene is a scene whose cluster real kOps takes over, and whose machines boot by what it rendered.
type realScene struct {
	*scene
	site *site
}

func newMigration(t *testing.T, sample string) *realScene {
	t.Helper()
	s := &realScene{scene: loadScene(t, sample)}
	s.realKops()
	if !strings.HasPrefix(sample, "gossip") {
		s.renew()
	}
	s.stand()
	return s
}

// stand starts the cluster's control plane and its machines.
func (s *realScene) stand() { s.standWith(func() kopstest.Environment { return s.site }) }

// standWith is stand with machines that boot in an environment which builds on the site.
func (s *realScene) standWith(environment func() kopstest.Environment) {
	s.Helper()
	ca := kopstest.ClusterCA(s, s.store, s.name)
	s.kube = apitest.Start(s.T, s.name, ca)
	s.Setenv("KUBECONFIG", s.kube.Admin)
	s.site = newSite(s.T, s.name, s.kube.Addr, ca, func(ctx context.Context, group string) ([]byte, error) {
		o, err := s.store.Get(ctx, store.Paths(s.name).NodeConfig("node", group))
		return o.Data, err
	})
	s.mesh = s.startMesh()
	s.mesh.controllers = s.site.dialController
	s.mesh.kubelets.HandleFunc("GET /containerLogs/{namespace}/{pod}/{container}", s.runProbePod)
	s.publishControlPlane()
	s.site.gossip = s.mesh.worker
	s.play(environment())
	s.exportKubeconfig()
}

// renew has kOps render the cluster with its new certificate authority, and each machine launch from that: workers that do
// not gossip know the authority by their user-data, and the sample's key is not to be had.
func (s *realScene) renew() {
	s.Helper()
	s.kops("update", "cluster", "--create-kube-config=false", "--yes")
	operator := s.operator()
	for _, ids := range instances(s.observe().Cloud) {
		for _, id := range ids {
			if err := operator.Terminate(s.Context(), id); err != nil {
				s.Fatal(err)
			}
		}
	}
}

// publishControlPlane writes into both gossip meshes what dns-controller does.
func (s *realScene) publishControlPlane() {
	s.Helper()
	var addrs []netip.Addr
	for _, i := range s.living(cluster.RoleControlPlane) {
		addrs = append(addrs, i.Addr)
	}
	var sides []gossip.Connector
	var changes []gossip.Change
	for mesh, port := range map[gossip.Mesh]string{gossip.Weave: meshPort, gossip.Memberlist: memberlistPort} {
		var at []netip.AddrPort
		for _, ports := range s.mesh.at {
			at = append(at, netip.MustParseAddrPort(ports[port]))
		}
		sides = append(sides, gossip.NewConnector(mesh, at, nil, nil))
		for _, name := range []string{"api.internal.", "kops-controller.internal."} {
			c, _, err := gossip.Publication{Name: name + s.name, Addrs: addrs}.Changes(mesh, nil, time.Now())
			if err != nil {
				s.Fatal(err)
			}
			changes = append(changes, c...)
		}
	}
	ctx, cancel := context.WithCancel(s.Context())
	written := make(chan error, 1)
	go func() {
		written <- gossip.Maintain(ctx, sides, gossip.MaintainOptions{Changes: changes, Timeout: 30 * time.Second}, func(gossip.Event) {})
	}()
	s.wantHostsEntry(s.mesh, addrs[0].String())
	cancel()
	if err := <-written; err != nil {
		s.Fatal(err)
	}
}

// migrate makes a plan and carries it out, through mishaps if there are any.
func (s *realScene) migrate(name string, to cluster.DNSMode, mishaps ...func()) {
	s.Helper()
	s.measure(name, to, func() {
		s.do(0, "plan", "cluster", "--to", string(to), "-o", "plan.yaml")
		for _, happen := range mishaps {
			happen()
		}
		s.runPlan("plan.yaml")
	})
}

// measure judges a migration, and prints a line about it: migration NAME STEPS REPLACED PROBES FAILED ok|late|lost.
func (s *realScene) measure(name string, to cluster.DNSMode, migrate func()) {
	s.Helper()
	began := time.Now()
	before, joined := instances(s.observe().Cloud), s.site.joined()
	earlier, _, _ := s.site.probed()
	s.probePods = true
	migrate()
	m := s.report()
	verdict := "ok"
	sent, failed, what := s.site.probed()
	sent -= earlier
	if sent == 0 {
		s.Error("the workers' kubelets sent no probe")
	}
	s.wantMeasuredEverywhere(m)
	for _, a := range m.Availability {
		sent, failed = sent+a.Sent, failed+a.Failed
	}
	switch {
	case failed > 0 || m.Status != "done":
		verdict = "lost"
	case time.Since(began) > migrationTimeout:
		verdict = "late"
	}
	s.Logf("minutes %s-to-%s %.1f", name, to, time.Since(began).Minutes())
	s.Logf("migration %s-to-%s %d %d %d %d %s", name, to, len(m.Steps), m.Replacements.Total, sent, failed, verdict)
	if verdict != "ok" {
		s.Errorf("%s after %v: the report says %s, %s; failed: %s", verdict, time.Since(began), m.Status, m.Why, strings.Join(what, "; "))
	}
	s.wantWorkersReplacedOnce(before, joined)
	if to == cluster.None {
		s.wantReplaced(before, cluster.RoleControlPlane)
	}
	for _, step := range m.Steps {
		if step.Status != report.StepDone {
			s.Errorf("the report says of step %d, %s: %s", step.Number, step.ID, step.Status)
		}
	}
}

// wantWorkersReplacedOnce compares with the previous instances, and how many workers had joined by then.
func (s *realScene) wantWorkersReplacedOnce(before map[string][]string, joined int) {
	s.Helper()
	s.wantReplaced(before, cluster.RoleNode)
	if got, want := s.site.joined()-joined, len(s.living(cluster.RoleNode)); got != want {
		s.Errorf("%d workers joined; want each of %d replaced once", got, want)
	}
}

// migrationTimeout is how long a migration of six instances may take on two cores that other tests share.
const migrationTimeout = 15 * time.Minute
