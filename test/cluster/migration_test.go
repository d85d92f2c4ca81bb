package cluster

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/migrate/show/report"
	"github.com/muster-dev/muster/internal/testing/apitest"
)

// onlyReads runs a command with read-only credentials, and checks that it needs no others.
func (s *setup) onlyReads(args ...string) {
	s.Helper()
	l := startDenyingAWS(s.T, s.aws, func(call string) bool { return !reads.MatchString(call) })
	c := s.muster(append(l.environ(), "KUBECONFIG="+s.kube.ReadOnly), args...)
	if code := c.wait(); code != 0 {
		s.Errorf("muster %s exits %d with credentials that may only read", strings.Join(args, " "), code)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.requests == 0 || len(l.refused) > 0 {
		s.Errorf("muster %s asked AWS %d times, and for changes: %v", strings.Join(args, " "), l.requests, l.refused)
	}
}

// runPlan carries out a plan to its end, and releases each hold.
func (s *setup) runPlan(plan string, flags ...string) {
	s.Helper()
	args := s.acting("cluster", "--plan", plan)
	for range 8 {
		c := s.muster(nil, append(args, flags...)...)
		code := c.wait()
		args = s.acting("cluster")
		switch output := c.output(); {
		case code == 0:
			return
		case code == 3 && strings.Contains(output, "muster approve"):
			s.do(0, "approve")
		default:
			s.Fatalf("muster %s exits %d; want 0, or 3 at a hold", strings.Join(c.args, " "), code)
		}
	}
	s.Fatal("it stopped more often than a plan has holds")
}

// wantReplaced checks that each instance of a role was replaced once.
func (s *setup) wantReplaced(before map[string][]string, role cluster.Role) {
	s.Helper()
	for _, g := range s.observe().Cloud.Groups {
		if g.Role != role {
			continue
		}
		var now []string
		for _, i := range g.Living() {
			now = append(now, i.ID)
		}
		for _, i := range append(g.Living(), g.Warm()...) {
			if slices.Contains(before[g.Name], i.ID) {
				s.Errorf("%s of %s was not replaced", i.ID, g.Name)
			}
			if i.Generation != cloud.GenerationNew {
				s.Errorf("%s of %s is of generation %s", i.ID, g.Name, i.Generation)
			}
		}
		if len(now) != len(before[g.Name]) || len(now) != g.Desired {
			s.Errorf("%s has %v, and had %v", g.Name, now, before[g.Name])
		}
	}
}

// nothingGossips checks the state after a migration to none.
func (s *setup) nothingGossips() {
	s.Helper()
	seen := s.observe()
	if !seen.Spec.UsesNoneDNS() {
		s.Errorf("spec.topology.dns.type is %s", seen.Spec.DNSType)
	}
	for _, g := range seen.Cloud.Groups {
		if g.Role == cluster.RoleNode && bootconfig.Path(g.Template.Boot) != cloud.BootAddresses {
			s.Errorf("%s boots by %s", g.Name, bootconfig.Path(g.Template.Boot))
		}
		if seen.Configs[g.Name].Gossip {
			s.Errorf("the node configuration of %s gossips", g.Name)
		}
	}
	s.wantTemporaryPolicy(false)
	s.checkKubernetes()
	s.do(0, "plan", "cluster", "--to", "none")
}

// checkKubernetes checks that the nodes are the instances and schedulable, and that nothing of muster's was left.
func (s *setup) checkKubernetes() {
	s.Helper()
	nodes, err := s.kube.Client.CoreV1().Nodes().List(s.Context(), metav1.ListOptions{})
	if err != nil {
		s.Fatal(err)
	}
	var want, got []string
	for _, i := range append(s.living(cluster.RoleControlPlane), s.living(cluster.RoleNode)...) {
		want = append(want, i.ID)
	}
	for _, n := range nodes.Items {
		got = append(got, n.Name)
		if n.Spec.Unschedulable || n.Annotations["muster.dev/cordoned"] != "" {
			s.Errorf("node %s is cordoned", n.Name)
		}
	}
	slices.Sort(want)
	slices.Sort(got)
	if diff := cmp.Diff(want, got); diff != "" {
		s.Errorf("nodes are not the instances (-instances +nodes):\n%s", diff)
	}
	pods, err := s.kube.Client.CoreV1().Pods("").List(s.Context(), metav1.ListOptions{})
	if err != nil {
		s.Fatal(err)
	}
	for _, p := range pods.Items {
		if strings.HasPrefix(p.Name, "muster-") {
			s.Errorf("pod %s was left", p.Name)
		}
	}
}

// report writes the report of the last run in each format, and verifies its signature.
func (s *setup) report() (m report.Migration) {
	s.Helper()
	key := filepath.Join(s.dir, "key.pem")
	if _, err := os.Stat(key); err != nil {
		apitest.WriteKey(s.T, key)
	}
	s.do(0, "report", "cluster")
	s.do(0, "report", "cluster", "-o", "report.html", "--sign-key", "key.pem")
	s.do(0, "report", "cluster", "-o", "report.json", "--sign-key", "key.pem")
	for _, f := range []string{"report.html", "report.json"} {
		s.do(0, "report", "verify", f, "--key", "key.pem.pub")
	}
	data, err := os.ReadFile(filepath.Join(s.dir, "report.json"))
	if err != nil {
		s.Fatal(err)
	}
	if err := json.Unmarshal(data, &m); err != nil {
		s.Fatal(err)
	}
	return m
}

// wantTemporaryPolicy checks whether a role has a policy of muster's.
func (s *setup) wantTemporaryPolicy(want bool) {
	s.Helper()
	got := false
	for _, r := range s.observe().Cloud.Roles {
		for name := range r.Policies {
			got = got || strings.HasPrefix(name, "muster-")
		}
	}
	if got != want {
		s.Errorf("a role has the temporary policy: %v; want %v", got, want)
	}
}
