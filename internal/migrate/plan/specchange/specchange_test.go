package specchange_test

import (
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/plan/kopshook"
	"github.com/muster-dev/muster/internal/migrate/plan/specchange"
)

const (
	clusterSpec = `# Owned by the platform team.
apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata:
  name: atlas.k8s.local
spec:
  api:
    loadBalancer:
      class: Classic # since 2019
      type: Internal
  cloudProvider: aws

  topology:
    dns:
      type: Private
`
	controlPlaneSpec = `apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: control-plane}
spec:
  role: Master
`
	nodesSpec = `apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata:
  name: nodes
spec:
  role: Node
  image: debian/debian-11-amd64-20250703-2162
  additionalUserData:
    - name: motd.sh # ours
      type: text/x-shellscript
      content: echo hello
`
	manifest = clusterSpec + "--- # groups\n" + controlPlaneSpec + "---\n" + nodesSpec
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func current(lb *cluster.LoadBalancer, manifest string) specchange.Current {
	c := &cluster.Cluster{Cloud: cluster.AWS, Groups: []cluster.Group{{Name: "control-plane", Role: cluster.RoleControlPlane}, {Name: "nodes", Role: cluster.RoleNode}}}
	c.API.LoadBalancer = lb
	return specchange.Current{Spec: c, Manifest: []byte(manifest)}
}

var (
	makeBalancer  = plan.Planned{ID: plan.StepMakeBalancer}
	preserveHosts = plan.Planned{ID: plan.StepPreserveHosts, Undo: plan.StepUnpreserveHosts}
	setNone       = plan.Planned{ID: plan.StepSetNone, Undo: plan.StepUnsetNone}
	addAgent      = plan.Planned{ID: plan.StepAddAgent, Undo: plan.StepRemoveAgent}

	classic = &cluster.LoadBalancer{Type: "Internal", Class: cluster.LoadBalancerClassic}
	network = &cluster.LoadBalancer{Type: "Internal", Class: cluster.LoadBalancerNetwork}
)

// fromClassic is a plan with every edit of a migration to a load balancer.
func fromClassic() plan.Plan {
	return plan.Plan{
		Problem: plan.Problem{
			Cluster: "atlas.k8s.local", PreserveHosts: []string{"control-plane", "nodes"}, Starts: []plan.Start{{State: plan.State{ClassicLBExists: true}}},
			Classic: &plan.ClassicBalancer{Name: "api-atlas", DNSName: "api-atlas.example.com"},
		},
		Steps: []plan.Planned{makeBalancer, preserveHosts, setNone, {ID: plan.StepUpdateWorkers}},
	}
}

// applied returns a file after git apply of the changes' diff.
func applied(t *testing.T, changes specchange.Changes, text string) string {
	t.Helper()
	diff, err := changes.Diff([]specchange.File{{Path: "my cluster.yaml", Data: []byte(text)}})
	if err != nil {
		t.Fatal(err)
	}
	if diff == "" {
		return text
	}
	file := filepath.Join(t.TempDir(), "my cluster.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	git := exec.CommandContext(t.Context(), "git", "apply")
	git.Dir, git.Stdin = filepath.Dir(file), strings.NewReader(diff)
	if out, err := git.CombinedOutput(); err != nil {
		t.Fatalf("git apply: %v: %s\n%s", err, out, diff)
	}
	return string(must(os.ReadFile(file)))
}

func TestTheDiffMakesTheEditsOfARunAndARollbackUndoesThem(t *testing.T) {
	const attachment = "  externalLoadBalancers:\n    - loadBalancerName: api-atlas\n"
	withHooks := string(must(kopshook.PreserveHosts([]byte(controlPlaneSpec + attachment))))
	migrated := strings.NewReplacer("class: Classic", "class: Network", "type: Private", "type: None",
		"  cloudProvider:", "  additionalSans:\n    - api-atlas.example.com\n  cloudProvider:", controlPlaneSpec, withHooks, nodesSpec, string(must(kopshook.PreserveHosts([]byte(nodesSpec))))).Replace(manifest)
	forward := must(specchange.Of(fromClassic(), current(classic, manifest)))
	back := must(specchange.AfterRollback(fromClassic(), 0, current(network, migrated)))
	for name, saved := range map[string]func(string) string{
		"LF":              func(s string) string { return s },
		"CRLF":            func(s string) string { return strings.ReplaceAll(s, "\n", "\r\n") },
		"byte-order mark": func(s string) string { return "\ufeff" + s },
	} {
		t.Run(name, func(t *testing.T) {
			for _, tt := range []struct {
				what     string
				changes  specchange.Changes
				from, to string
			}{
				{"migration", forward, manifest, migrated},
				{"second time", forward, migrated, migrated},
				{"rollback", back, migrated, manifest},
			} {
				if diff := cmp.Diff(saved(tt.to), applied(t, tt.changes, saved(tt.from))); diff != "" {
					t.Errorf("%s:\n%s", tt.what, diff)
				}
			}
		})
	}
}

func TestARollbackKeepsWhatItDoesNotUndo(t *testing.T) {
	public := strings.Replace(manifest, "type: Private", "type: Public", 1)
	if got := applied(t, must(specchange.AfterRollback(fromClassic(), 0, current(classic, manifest))), public); got != public {
		t.Errorf("a manifest that never had the changes is edited:\n%s", got)
	}
	got := applied(t, must(specchange.AfterRollback(fromClassic(), 2, current(network, manifest))), manifest)
	if strings.Count(got, cluster.HostsBoothook) != 2 || strings.Contains(got, "type: None") {
		t.Errorf("after a rollback to step 2:\n%s", got)
	}
}

func TestTheEntriesOfTheAgentAreThoseOfTheStateStore(t *testing.T) {
	pl := plan.Plan{Problem: plan.Problem{Cluster: "atlas.k8s.local", Cloud: cluster.AWS, Via: plan.Kops, Endpoints: plan.Addresses}, Steps: []plan.Planned{addAgent}}
	if before := must(specchange.Of(pl, current(nil, manifest))); len(before.Pending) != 1 || !strings.Contains(must(before.YAML()), "# Not shown: the hooks") {
		t.Errorf("before the step: %+v", before)
	}
	c := kopshook.Config{Cluster: "atlas.k8s.local", URL: "https://example.com/muster-agent", SHA256: strings.Repeat("a", 64), Servers: []netip.Addr{netip.MustParseAddr("10.0.0.9")}}
	nodes, _, err := kopshook.Boothook(must(kopshook.Install([]byte(nodesSpec), c)), c)
	if err != nil {
		t.Fatal(err)
	}
	stored := strings.NewReplacer(nodesSpec, string(nodes), controlPlaneSpec, string(must(kopshook.InstallFloatingIPOwner([]byte(controlPlaneSpec), c)))).Replace(manifest)
	if diff := cmp.Diff(stored, applied(t, must(specchange.Of(pl, current(nil, stored))), manifest)); diff != "" {
		t.Errorf("migration:\n%s", diff)
	}
	if diff := cmp.Diff(manifest, applied(t, must(specchange.AfterRollback(pl, 0, current(nil, manifest))), stored)); diff != "" {
		t.Errorf("rollback:\n%s", diff)
	}
}

func TestANewLoadBalancerHasTheTypeThatTheOperatorChose(t *testing.T) {
	pl := plan.Plan{Steps: []plan.Planned{makeBalancer}}
	for want, lb := range map[string]*cluster.LoadBalancer{"Public": nil, "Internal": network} {
		if got := must(must(specchange.Of(pl, current(lb, ""))).YAML()); !strings.HasSuffix(got, "class: Network\n      type: "+want+"\n") {
			t.Errorf("want type %s:\n%s", want, got)
		}
	}
}

func TestNoDiffIsMadeThatWouldBeIncomplete(t *testing.T) {
	changes := must(specchange.Of(fromClassic(), current(classic, manifest)))
	for text, want := range map[string]string{
		"\xff\xfek\x00:\x00\r\x00\n\x00": "c.yaml: is not in UTF-8",
		clusterSpec:                      "no file has instance group control-plane of atlas.k8s.local",
		strings.Replace(manifest, "name: atlas", "name: other", 1):                                             "no file has cluster atlas.k8s.local",
		strings.Replace(manifest, "  name: nodes\n", "  name: nodes\n  labels: {kops.k8s.io/cluster: b}\n", 1): "no file has instance group nodes",
		manifest + "---\n{{ range .groups }}\nkind: InstanceGroup\n{{ end }}\n":                                "c.yaml: the document at line 35 is not a plain YAML manifest",
	} {
		if diff, err := changes.Diff([]specchange.File{{Path: "c.yaml", Data: []byte(text)}}); diff != "" || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestYAMLAndHCLNameEachChangeOnce(t *testing.T) {
	forward := must(specchange.Of(fromClassic(), current(classic, manifest)))
	back := must(specchange.AfterRollback(fromClassic(), 0, current(classic, manifest)))
	for file, got := range map[string]string{"migration.yaml": must(forward.YAML()), "migration.tf": forward.HCL(), "rollback.yaml": must(back.YAML()), "rollback.tf": back.HCL()} {
		if diff := cmp.Diff(string(must(os.ReadFile(filepath.Join("testdata", file)))), got); diff != "" {
			t.Errorf("%s:\n%s", file, diff)
		}
	}
}
