package runner

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/problem"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/shell"
)

// withWorkerLog returns a cluster with an unrecognized image, planned without its API, whose one worker has a cloud-init log.
func withWorkerLog(t *testing.T, log string) *Runner {
	t.Helper()
	const name, head = "a.k8s.local", "apiVersion: kops.k8s.io/v1alpha2\nkind: "
	st, layout := &mem.Store{}, store.Paths(name)
	for key, text := range map[string]string{
		layout.Config(): head + "Cluster\nmetadata: {name: " + name + "}\nspec: {cloudProvider: aws, api: {loadBalancer: {class: Network, type: Public}}, " +
			"networkCIDR: 10.0.0.0/16, subnets: [{cidr: 10.0.0.0/19, name: a, type: Public, zone: us-east-1a}]}\n",
		layout.Group("cp"):    head + "InstanceGroup\nmetadata: {name: cp}\nspec: {role: Master, subnets: [a]}\n",
		layout.Group("nodes"): head + "InstanceGroup\nmetadata: {name: nodes}\nspec: {role: Node, image: ami-0123, subnets: [a]}\n",
	} {
		if _, err := st.Put(t.Context(), key, []byte(text), store.Absent); err != nil {
			t.Fatal(err)
		}
	}
	seen, err := observe.ReadStore(t.Context(), st, name)
	if err != nil {
		t.Fatal(err)
	}
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/proxy/logs/") && r.Header.Get("Accept") == "application/json" {
			w.WriteHeader(http.StatusNotAcceptable) // as kubelet 1.34 does
			return
		}
		fmt.Fprint(w, map[string]string{"/api/v1/nodes": `{"items":[{"metadata":{"name":"i-1"}}]}`, "/api/v1/nodes/i-1/proxy/logs/cloud-init.log": log}[r.URL.Path])
	}))
	t.Cleanup(api.Close)
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	text := "current-context: c\ncontexts: [{name: c, context: {cluster: c}}]\nclusters: [{name: c, cluster: {server: '" + api.URL + "'}}]\n"
	if err := os.WriteFile(kubeconfig, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	workers := cloud.Group{Name: "nodes", Role: cluster.RoleNode, Instances: []cloud.Instance{{ID: "i-1", State: "running"}}}
	file := plan.File{Problem: problem.FromSpec(seen.Spec, kops.Release135, plan.Options{})}
	return &Runner{
		api: kube.Config{Kubeconfig: kubeconfig}, stored: seen, config: reconcile.Config{Plan: file, Shell: shell.Target{Name: name}, Store: st},
		provider: fixedCloud{seen: &cloud.Observation{Cluster: name, Cloud: cluster.AWS, Groups: []cloud.Group{workers}}},
	}
}

// A fixedCloud always shows the same.
type fixedCloud struct {
	cloud.Provider
	seen *cloud.Observation
}

func (c fixedCloud) Observe(context.Context) (*cloud.Observation, error) { return c.seen, nil }

func TestARunStopsWhereANodeShowsThatThePlanLacksTheBoothook(t *testing.T) {
	const rewrites = "Rendering content of '/etc/cloud/templates/hosts.debian.tmpl' using renderer jinja"
	first, roll := plan.Planned{Number: 1, ID: plan.StepExpose}, plan.Planned{Number: 8, ID: plan.StepRollWorkers}
	for _, tt := range []struct {
		log      string
		step     plan.Planned
		want     journal.Verdict
		wantText string
	}{
		{rewrites, first, journal.Fail, "muster reconcile abort a.k8s.local"},
		{rewrites, roll, journal.Fail, "muster rollback a.k8s.local"},
		{"Managing localhost in /etc/hosts", roll, journal.Pass, "keeps its /etc/hosts"},
		{"", first, journal.Pass, "assumed, as the plan states, for nodes"},
	} {
		gates := withWorkerLog(t, tt.log).hostsGates(tt.step)
		if len(gates) != 1 {
			t.Fatalf("%d checks before %s", len(gates), tt.step.ID)
		}
		if got := gates[0].Await(t.Context()); got.Verdict != tt.want || !strings.Contains(got.Reason, tt.wantText) {
			t.Errorf("%q before %s: %+v; want %s with %q", tt.log, tt.step.ID, got, tt.want, tt.wantText)
		}
	}
}
