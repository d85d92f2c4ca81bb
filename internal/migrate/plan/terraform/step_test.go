package terraform

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/terraformtest"
)

// toNone are the steps of a plan from gossip to None.
var toNone = []plan.StepID{
	plan.StepExpose, plan.StepProve, plan.StepSetNone, plan.StepUpdateWorkers, plan.StepCanary, plan.StepRollWorkers,
	plan.StepUpdateControlPlane, plan.StepRemoveDNSController, plan.StepRollControlPlane, plan.StepNarrow, plan.StepClosePorts, plan.StepScrub,
}

func stepOn(on cluster.Cloud, id plan.StepID, steps ...plan.StepID) Step {
	return Step{ID: id, Plan: steps, Problem: plan.Problem{Cluster: "minimal.example.com", Cloud: on, From: cluster.Gossip, To: cluster.None}}
}

func open(t *testing.T, path string) *Dir {
	t.Helper()
	d, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func owners(t *testing.T, d *Dir, s Step) map[string]plan.StepID {
	t.Helper()
	all, err := d.Assign(s)
	if err != nil {
		t.Fatal(err)
	}
	by := map[string]plan.StepID{}
	for _, a := range all {
		by[a.Address] = a.Step
	}
	return by
}

func targets(t *testing.T, d *Dir, s Step) []string {
	t.Helper()
	all, err := d.Targets(s)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// declared returns the addresses of a directory's resources, without the package's parser.
func declared(t *testing.T, dir string) (addresses []string) {
	t.Helper()
	config, err := os.ReadFile(filepath.Join(dir, "kubernetes.tf"))
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`(?m)^resource "(.*)" "(.*)"`).FindAllStringSubmatch(string(config), -1) {
		addresses = append(addresses, m[1]+"."+m[2])
	}
	return addresses
}

// byName is what the step of a resource on AWS has to be, by kOps's names, which the package does not go by.
var byName = []struct {
	address *regexp.Regexp
	step    plan.StepID
}{
	{regexp.MustCompile(`^aws_(lb|lb_listener|lb_target_group|security_group_rule)\.`), plan.StepExpose},
	{regexp.MustCompile(`^aws_(launch_template|autoscaling_group)\.(.*-masters-|apiserver-)`), plan.StepUpdateControlPlane},
	{regexp.MustCompile(`^aws_(launch_template|autoscaling_group)\.nodes-|^aws_s3_object\.nodeup(config|script)-(nodes|karpenter)`), plan.StepUpdateWorkers},
	{regexp.MustCompile(`^aws_s3_object\.(manifests-|etcd-cluster-spec-|nodeupconfig-master|cluster-completed-spec)|^aws_iam_role_policy\.masters-`), plan.StepUpdateControlPlane},
	{regexp.MustCompile(`^aws_s3_object\..*-addons-`), plan.StepRemoveDNSController},
	{regexp.MustCompile(`^aws_iam_role_policy\.nodes-`), plan.StepNarrow},
}

// This covers every AWS cluster of kOps's own tests, among them those that gossip, those with None, and one whose name begins
// with a digit.
func TestEveryResourceOnAWSIsAppliedByExactlyOneStep(t *testing.T) {
	var seen []string
	for _, file := range fixture.GoldenFiles(t, "kubernetes.tf") {
		dir := filepath.Dir(file.Path)
		if slices.ContainsFunc(declared(t, dir), func(a string) bool { return strings.HasPrefix(a, "aws_launch_template.") }) {
			seen = append(seen, file.Name())
			t.Run(file.Name(), func(t *testing.T) { checkTargetsOnAWS(t, dir) })
		}
	}
	for _, want := range []string{"1.35/minimal_gossip", "1.36/gossip-aws", "1.36/minimal_gossip_irsa", "1.36/minimal-dns-none", "1.36/digit", "1.36/privateciliumadvanced"} {
		if !slices.Contains(seen, want) {
			t.Errorf("%s was not among the %d clusters", want, len(seen))
		}
	}
	t.Logf("%d clusters", len(seen))
}

func checkTargetsOnAWS(t *testing.T, dir string) {
	d := open(t, dir)
	// With drop-classic as the last step, all others have targets.
	steps := append(slices.Clone(toNone), plan.StepDropClassic)
	owner := owners(t, d, stepOn(cluster.AWS, "", steps...))
	var targeted []string
	for _, id := range slices.DeleteFunc(slices.Clone(toNone), func(id plan.StepID) bool { return !id.Applies() }) {
		own, err := d.Targets(stepOn(cluster.AWS, id, steps...))
		if err != nil && id != plan.StepNarrow { // workers with an instance profile of their own have no policy
			t.Fatal(err)
		}
		targeted = append(targeted, own...)
		for r := range withDependencies(slices.DeleteFunc(slices.Clone(d.resources), func(r *resource) bool { return !slices.Contains(own, r.address) })) {
			if slices.Index(steps, owner[r.address]) > slices.Index(steps, id) {
				t.Errorf("%s would apply %s of the later step %s", id, r.address, owner[r.address])
			}
		}
	}
	want := declared(t, dir)
	slices.Sort(targeted)
	if slices.Sort(want); !slices.Equal(targeted, want) {
		t.Errorf("the targets of all steps are\n%q\nand the resources\n%q", targeted, want)
	}
	for _, address := range want {
		for _, rule := range byName {
			if rule.address.MatchString(address) {
				if owner[address] != rule.step {
					t.Errorf("%s belongs to %s, want %s", address, owner[address], rule.step)
				}
				break
			}
		}
	}
}

func TestAnUnknownResourceGoesWithWhatNeedsItOrWithTheControlPlane(t *testing.T) {
	dir := terraformtest.Golden(t, "minimal-dns-none")
	edit(t, dir, "kubernetes.tf", `resource "aws_launch_template" "nodes-minimal-example-com" {`, `resource "aws_novelty" "alone" {
}

resource "aws_novelty" "needed" {
}

resource "aws_novelty" "acl" {
  object = aws_s3_object.nodeupconfig-nodes.key
}

resource "aws_novelty" "of-workers" {
  group = aws_autoscaling_group.nodes-minimal-example-com.id
}

resource "aws_launch_template" "nodes-minimal-example-com" {
  novelty = aws_novelty.needed.id`)
	got := owners(t, open(t, dir), stepOn(cluster.AWS, "", toNone...))
	for name, want := range map[string]plan.StepID{"alone": plan.StepUpdateControlPlane, "needed": plan.StepUpdateWorkers, "acl": plan.StepUpdateWorkers, "of-workers": plan.StepUpdateWorkers} {
		if step := got["aws_novelty."+name]; step != want {
			t.Errorf("%s belongs to %q, want %s", name, step, want)
		}
	}
}

func TestResourcesOfAStepThatThePlanLacks(t *testing.T) {
	const listener, channel, policy = "aws_lb_listener.api-minimal-example-com-3988", "aws_s3_object.minimal-example-com-addons-bootstrap", "aws_iam_role_policy.nodes-minimal-example-com"
	d := open(t, terraformtest.Golden(t, "minimal-dns-none"))
	for name, tt := range map[string]struct {
		steps []plan.StepID
		want  map[string]plan.StepID
	}{
		"to hybrid": {
			[]plan.StepID{plan.StepExpose, plan.StepUpdateWorkers, plan.StepUpdateControlPlane, plan.StepNarrow},
			map[string]plan.StepID{channel: plan.StepUpdateControlPlane, policy: plan.StepNarrow},
		},
		"from hybrid": {
			[]plan.StepID{plan.StepUpdateWorkers, plan.StepUpdateControlPlane, plan.StepRemoveDNSController},
			map[string]plan.StepID{listener: plan.StepUpdateWorkers, policy: plan.StepRemoveDNSController},
		},
		"workers only": {
			[]plan.StepID{plan.StepExpose, plan.StepUpdateWorkers},
			map[string]plan.StepID{channel: "", policy: ""},
		},
	} {
		got := owners(t, d, stepOn(cluster.AWS, "", tt.steps...))
		for address, want := range tt.want {
			if got[address] != want {
				t.Errorf("%s: %s belongs to %q, want %q", name, address, got[address], want)
			}
		}
	}
}

func TestTheLastStepPlansEverything(t *testing.T) {
	d := open(t, terraformtest.Golden(t, "minimal-dns-none"))
	s := stepOn(cluster.AWS, plan.StepNarrow, toNone...)
	if got := targets(t, d, s); len(got) > 0 {
		t.Errorf("targets %q, want none", got)
	}
	s.Module = "module.kops"
	if got := targets(t, d, s); !slices.Equal(got, []string{"module.kops"}) {
		t.Errorf("targets %q, want the module", got)
	}
}

func TestARollbackRestoresWhatGossipNeedsBeforeAnyNodeIsLaunched(t *testing.T) {
	d := open(t, fixture.KopsSource(t, "1.35").Golden("minimal_gossip"))
	got := targets(t, d, stepOn(cluster.AWS, plan.StepRestoreWorkers, toNone...))
	for address, want := range map[string]bool{
		"aws_launch_template.nodes-minimal-k8s-local":                                                           true,
		"aws_s3_object.nodeupconfig-nodes":                                                                      true,
		"aws_iam_role_policy.nodes-minimal-k8s-local":                                                           true,
		"aws_s3_object.minimal-k8s-local-addons-bootstrap":                                                      true,
		"aws_security_group_rule.from-nodes-minimal-k8s-local-ingress-tcp-2382to4000-masters-minimal-k8s-local": true,
		"aws_launch_template.master-us-test-1a-masters-minimal-k8s-local":                                       false,
	} {
		if slices.Contains(got, address) != want {
			t.Errorf("%s is a target: %t, want %t", address, !want, want)
		}
	}
}

func TestOtherClouds(t *testing.T) {
	for _, tt := range []struct {
		golden string
		on     cluster.Cloud
		want   map[string]plan.StepID
	}{
		{"gossip-gce", cluster.GCE, map[string]plan.StepID{
			"google_compute_forwarding_rule.kops-controller-us-test1-gossip-k8s-local": plan.StepExpose,
			"google_compute_instance_group_manager.a-nodes-gossip-k8s-local":           plan.StepUpdateWorkers,
			"google_compute_instance_template.master-us-test1-a-gossip-k8s-local":      plan.StepUpdateControlPlane,
		}},
		{"gossip-azure", cluster.Azure, map[string]plan.StepID{
			"azurerm_lb_rule.api-gossip-k8s-local-TCP-3988":                           plan.StepExpose,
			"azurerm_linux_virtual_machine_scale_set.nodes-eastus-1-gossip-k8s-local": plan.StepUpdateWorkers,
			"azurerm_storage_blob.nodeupconfig-nodes-eastus-1":                        plan.StepUpdateWorkers,
			"azurerm_storage_blob.manifests-channels-kops-channels":                   plan.StepUpdateControlPlane,
		}},
		{"gossip-hetzner", cluster.Hetzner, map[string]plan.StepID{
			"hcloud_load_balancer_service.api-gossip-k8s-local-tcp-3988": plan.StepExpose,
			"aws_s3_object.nodeupconfig-nodes-fsn1":                      plan.StepUpdateWorkers,
			"hcloud_server.nodes-fsn1":                                   plan.StepRollWorkers,
			"hcloud_server.master-fsn1":                                  plan.StepRollControlPlane,
		}},
	} {
		t.Run(tt.golden, func(t *testing.T) {
			dir := terraformtest.Golden(t, tt.golden)
			got := owners(t, open(t, dir), stepOn(tt.on, "", toNone...))
			for _, address := range declared(t, dir) {
				if want, named := tt.want[address]; got[address] == "" || named && got[address] != want {
					t.Errorf("%s belongs to %q, want %q", address, got[address], want)
				}
				delete(tt.want, address)
			}
			if len(tt.want) > 0 {
				t.Errorf("no such resources: %v", tt.want)
			}
			if kops.On(tt.on).Applied != kops.Replaced {
				return
			}
			for _, id := range []plan.StepID{plan.StepExpose, plan.StepUpdateWorkers, plan.StepUpdateControlPlane, plan.StepRestoreWorkers} {
				if all := targets(t, open(t, dir), stepOn(tt.on, id, toNone...)); slices.Contains(all, "hcloud_server.nodes-fsn1") || slices.Contains(all, "hcloud_server.master-fsn1") {
					t.Errorf("%s would replace machines: %q", id, all)
				}
			}
		})
	}
}

func TestOnGCETheControlPlaneComesWithTheLoadBalancerAndSoDoItsObjects(t *testing.T) {
	got := targets(t, open(t, terraformtest.Golden(t, "gossip-gce")), stepOn(cluster.GCE, plan.StepExpose, toNone...))
	for address, want := range map[string]bool{
		"google_compute_instance_template.master-us-test1-a-gossip-k8s-local": true,
		"aws_s3_object.nodeupconfig-master-us-test1-a":                        true,
		"aws_s3_object.manifests-channels-kops-channels":                      true,
		"google_compute_instance_template.nodes-gossip-k8s-local":             false,
	} {
		if slices.Contains(got, address) != want {
			t.Errorf("%s is a target: %t, want %t", address, !want, want)
		}
	}
}

func TestTheLoadBalancerHasTheNameThatThePrintedCommandsUse(t *testing.T) {
	config, err := os.ReadFile(filepath.Join(fixture.KopsSource(t, "1.36").Golden("gossip-aws"), "kubernetes.tf"))
	if want := `"` + kops.AWSName("api", "gossip.k8s.local") + `"`; err != nil || !strings.Contains(string(config), want) {
		t.Errorf("kubernetes.tf has no %s: %v", want, err)
	}
}

func TestAConfigurationWithWindowsLineEndingsIsReadAlike(t *testing.T) {
	dir := terraformtest.Golden(t, "minimal-dns-none")
	s := stepOn(cluster.AWS, plan.StepUpdateWorkers, toNone...)
	want := targets(t, open(t, dir), s)
	edit(t, dir, "kubernetes.tf", "\n", "\r\n")
	if got := targets(t, open(t, dir), s); !slices.Equal(got, want) {
		t.Errorf("targets %q, want %q", got, want)
	}
}

func TestALinkOutOfTheDirectoryIsNotFollowed(t *testing.T) {
	dir := terraformtest.Golden(t, "minimal-dns-none")
	name := filepath.Join(dir, workersUserData)
	outside := filepath.Join(t.TempDir(), "outside")
	if err := os.Rename(name, outside); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(outside, name); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(dir); err == nil {
		t.Error("it was read")
	}
}

// edit replaces all occurrences of a text in a file.
func edit(t *testing.T, dir, name, from, to string) {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil || !strings.Contains(string(data), from) {
		t.Fatalf("%s has no %q: %v", name, from, err)
	}
	if err := os.WriteFile(filepath.Join(dir, name), []byte(strings.ReplaceAll(string(data), from, to)), 0o644); err != nil {
		t.Fatal(err)
	}
}
