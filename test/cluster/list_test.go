//go:build kops && full

package cluster

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/kopshook"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// A cluster without a load balancer crosses along a list, with muster-agent itself on its nodes.
func TestMigrationAlongAList(t *testing.T) {
	fixture.UseRealKops(t)
	s := &realScene{scene: loadScene(t, "gossip-1.35-no-lb")}
	s.realKops()
	var l *listSite
	s.standWith(func() kopstest.Environment { l = newListSite(s); return l })
	before := instances(s.observe().Cloud)

	s.do(0, "plan", "cluster", "--endpoints", "list", "-o", "list.yaml")
	s.do(2, "reconcile", "cluster", "--plan", "list.yaml", "--yes") // nobody has said where the agent is
	s.runPlan("list.yaml", "--cloud-init", "--agent-image", "registry.example.com/muster-agent",
		"--agent-url", "https://downloads.example.com/muster-agent", "--agent-sha256", strings.Repeat("0", 64))
	m := s.report()
	if m.Status != "done" || m.Replacements.Total != 3 {
		t.Errorf("the report says %s, %s, and %d replaced of 3 nodes", m.Status, m.Why, m.Replacements.Total)
	}
	s.wantReplaced(before, cluster.RoleNode)
	l.replaceControlPlaneWhileAWorkerJoins()
	l.workersFollowTheSlice()

	sent, away, failed := l.tally()
	verdict := "ok"
	if len(failed) > 0 {
		verdict = "lost"
		t.Errorf("probes failed while the control plane was there: %v", failed)
	}
	// What failed while the only control-plane node was away is counted, and is no loss of a way.
	s.Logf("migration no-lb-to-none %d %d %d %d %s", len(m.Steps), m.Replacements.Total, sent, len(failed)+away, verdict)
	s.holdersPermissionIsNeeded()
	if out := s.do(0, "plan", "cluster"); !strings.Contains(out, "Nothing to do") {
		t.Error("the cluster is not taken for finished")
	}
	s.belongsToKops()
}

// replaceControlPlaneWhileAWorkerJoins ends a node of each group at once, with no muster at work.
func (l *listSite) replaceControlPlaneWhileAWorkerJoins() {
	s := l.scene
	var ids []string
	for _, living := range instances(s.observe().Cloud) {
		ids = append(ids, living[0])
	}
	ended := time.Now()
	if _, err := s.site.ec2.TerminateInstances(s.Context(), &ec2.TerminateInstancesInput{InstanceIds: ids}); err != nil {
		s.Fatal(err)
	}
	for _, g := range s.observe().Cloud.Groups {
		for _, i := range g.Living() {
			for g.Role == cluster.RoleNode && !l.reachedSince(i.ID, ended) || g.Role == cluster.RoleControlPlane && !ownsFloatingIP(i.Addr.String()) {
				if time.Since(ended) > commandTimeout {
					s.Fatalf("%s of %s has not found its way; %s", i.ID, g.Name, s.booter)
				}
				time.Sleep(100 * time.Millisecond)
			}
		}
	}
}

// ownsFloatingIP asks the floating IP daemon that a node has started by itself.
func ownsFloatingIP(node string) bool {
	answer, err := (&http.Client{Timeout: 5 * time.Second}).Get(fmt.Sprintf("http://%s:%d/", node, kopshook.FloatingIPStatusPort))
	return err == nil && answer.Body.Close() == nil && answer.StatusCode == http.StatusOK
}

// holdersPermissionIsNeeded checks that muster iam finds the action in one role, where the holder needs all of it.
func (s *realScene) holdersPermissionIsNeeded() {
	c := s.muster(nil, "iam", "audit", "-o", "json")
	c.wait() // kOps's own policies have findings
	var compact bytes.Buffer
	if err := json.Compact(&compact, []byte(c.stdout())); err != nil {
		s.Fatal(err)
	}
	const action = `"ec2:AssignPrivateIpAddresses"`
	if out := compact.String(); strings.Count(out, action) != 1 || !strings.Contains(out, action+`,"standing":"needed","caller":"muster-agent hold"`) {
		s.Errorf("muster iam audit does not find %s once, and needed", action)
	}
}
