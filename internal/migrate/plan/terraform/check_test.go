package terraform

import (
	"encoding/base64"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/testing/terraformtest"
)

// These saved plans are made up, so that each rule can be tried quickly. test/terraform has those of real OpenTofu.

const (
	workersUserData = "data/aws_launch_template_nodes.minimal.example.com_user_data"
	workersTemplate = "aws_launch_template.nodes-minimal-example-com"
	workersGroup    = "aws_autoscaling_group.nodes-minimal-example-com"
)

// patched returns kOps's files for a cluster with None, with the addresses of a load balancer.
func patched(t *testing.T) string {
	t.Helper()
	dir := terraformtest.Golden(t, "minimal-dns-none")
	complete(t, dir, Balancer{"api.elb.amazonaws.com", []netip.Addr{netip.MustParseAddr("172.20.32.7")}})
	return dir
}

// change returns a planned change of a resource in the root module.
func change(address string, actions ...string) plannedChange {
	c := plannedChange{Address: address, Mode: "managed"}
	c.Type, c.Name, _ = strings.Cut(address, ".")
	c.Change.Actions = actions
	return c
}

func (c plannedChange) with(before, after attributes) plannedChange {
	c.Change.Before, c.Change.After = before, after
	return c
}

// savedPlan returns a plan that covers a step, and makes only some changes. One without actions leaves its resource out.
func savedPlan(t *testing.T, d *Dir, s Step, changes ...plannedChange) *SavedPlan {
	t.Helper()
	st, err := d.assignStages()
	if err != nil {
		t.Fatal(err)
	}
	for r := range withDependencies(d.selectResources(s, st)) {
		if !slices.ContainsFunc(changes, func(c plannedChange) bool { return c.Address == r.address }) {
			changes = append(changes, change(r.address, "no-op"))
		}
	}
	return &SavedPlan{ResourceChanges: slices.DeleteFunc(changes, func(c plannedChange) bool { return len(c.Change.Actions) == 0 })}
}

func codes(t *testing.T, d *Dir, p *SavedPlan, s Step) (all []Code) {
	t.Helper()
	result, err := d.Check(p, s)
	if err != nil {
		t.Fatal(err)
	}
	for _, problem := range result.Problems {
		all = append(all, problem.Code)
	}
	return all
}

func TestCheck(t *testing.T) {
	d := open(t, patched(t))
	userData := func(d *Dir) attributes {
		return attributes{"user_data": base64.StdEncoding.EncodeToString(d.files[workersUserData])}
	}
	key := func(path string) attributes { return attributes{"key": "tests/minimal.example.com/" + path} }
	const sshRule = "aws_security_group_rule.from-0-0-0-0--0-ingress-tcp-22to22-nodes-minimal-example-com"
	ingress := func(cidrs ...any) attributes {
		return attributes{"type": "ingress", "protocol": "tcp", "from_port": 22.0, "to_port": 22.0, "cidr_blocks": cidrs}
	}
	unpatched := open(t, terraformtest.Golden(t, "minimal-dns-none"))
	for name, tt := range map[string]struct {
		step   plan.StepID
		change plannedChange
		want   []Code
	}{
		"the step's own update":        {plan.StepUpdateWorkers, change(workersTemplate, "update").with(nil, userData(d)), nil},
		"a new listener":               {plan.StepExpose, change("aws_lb_listener.api-minimal-example-com-3988", "create"), nil},
		"a tag of the VPC":             {plan.StepUpdateWorkers, change("aws_vpc.minimal-example-com", "update"), nil},
		"an add-on that is gone":       {plan.StepNarrow, change("aws_s3_object.old", "delete").with(key("addons/old/v1.yaml"), nil), nil},
		"a larger group":               {plan.StepUpdateWorkers, change(workersGroup, "update").with(attributes{"max_size": 1.0}, attributes{"max_size": 2.0}), nil},
		"planned before the patch":     {plan.StepUpdateWorkers, change(workersTemplate, "update").with(nil, userData(unpatched)), []Code{EmptyAddresses, Stale}},
		"an object of other files":     {plan.StepUpdateWorkers, change("aws_s3_object.nodeupconfig-nodes", "no-op").with(nil, attributes{"content": "old"}), []Code{Stale}},
		"no node configuration":        {plan.StepUpdateWorkers, change("aws_s3_object.nodeupconfig-nodes"), []Code{Incomplete}},
		"no manifest of kops-channels": {plan.StepUpdateControlPlane, change("aws_s3_object.manifests-channels-kops-channels"), []Code{Incomplete}},
		"the channel without an add-on": {
			plan.StepRemoveDNSController, change("aws_s3_object.minimal-example-com-addons-kops-controller-addons-k8s-io-k8s-1-16"), []Code{Incomplete},
		},
		"the workers' policy too early":  {plan.StepUpdateWorkers, change("aws_iam_role_policy.nodes-minimal-example-com", "update"), []Code{LaterStep}},
		"the workers' template again":    {plan.StepNarrow, change(workersTemplate, "update"), []Code{EarlierStep}},
		"the control plane in a restore": {plan.StepRestoreWorkers, change("aws_launch_template.master-us-test-1a-masters-minimal-example-com", "update"), []Code{WrongDNSMode, LaterStep}},
		"a group replaced":               {plan.StepUpdateWorkers, change(workersGroup, "delete", "create"), []Code{Replaces}},
		"a volume destroyed":             {plan.StepNarrow, change("aws_ebs_volume.b-etcd-main", "delete"), []Code{Destroys}},
		"a backup destroyed":             {plan.StepNarrow, change("aws_s3_object.old", "delete").with(key("backups/etcd/main"), nil), []Code{Destroys}},
		"an object under a new address":  {plan.StepNarrow, change("aws_s3_object.old", "delete").with(key("addons/bootstrap-channel.yaml"), nil), []Code{Destroys}},
		"a resource forgotten":           {plan.StepUpdateWorkers, change(workersGroup, "forget"), []Code{Destroys}},
		"the classic balancer too early": {plan.StepNarrow, change("aws_elb.api-minimal-example-com", "delete"), []Code{Destroys}},
		"an empty state":                 {plan.StepExpose, change("aws_vpc.minimal-example-com", "create"), []Code{Creates}},
		"a smaller group":                {plan.StepUpdateWorkers, change(workersGroup, "update").with(attributes{"max_size": 9.0}, attributes{"max_size": 2.0}), []Code{Shrinks}},
		"a port that was closed by hand": {plan.StepExpose, change(sshRule, "create").with(nil, ingress("0.0.0.0/0")), []Code{Opens}},
		"a rule between two groups":      {plan.StepExpose, change(sshRule, "create").with(nil, ingress()), nil},
		"somebody else's resource":       {plan.StepNarrow, change("aws_db_instance.orders", "update"), []Code{Foreign}},
	} {
		t.Run(name, func(t *testing.T) {
			s := stepOn(cluster.AWS, tt.step, toNone...)
			if got := codes(t, d, savedPlan(t, d, s, tt.change), s); !slices.Equal(got, tt.want) {
				t.Errorf("problems %v, want %v", got, tt.want)
			}
		})
	}
}

func TestTheClassicLoadBalancerIsDeletedInItsStep(t *testing.T) {
	d := open(t, patched(t))
	const classic = "aws_elb.api-minimal-example-com"
	s := stepOn(cluster.AWS, plan.StepDropClassic, plan.StepUpdateWorkers, plan.StepDropClassic, plan.StepUpdateControlPlane)
	if got := targets(t, d, s); !slices.Equal(got, []string{classic}) {
		t.Errorf("targets %q, want %s", got, classic)
	}
	if got := codes(t, d, savedPlan(t, d, s, change(classic, "delete")), s); got != nil {
		t.Errorf("problems %v, want none", got)
	}
}

func TestTheOldAddressIsKeptUntilTheClassicLoadBalancerIsDeleted(t *testing.T) {
	d := open(t, patched(t))
	s := stepOn(cluster.AWS, plan.StepUpdateWorkers, toNone...)
	s.Problem.Classic = &plan.ClassicBalancer{Name: "api", DNSName: "api.elb.example.com"}
	detachment := change(workersGroup, "update").with(attributes{"load_balancers": []any{"api"}}, attributes{"load_balancers": []any{}})
	if got := codes(t, d, savedPlan(t, d, s, detachment), s); !slices.Equal(got, []Code{LosesOldAddress}) {
		t.Errorf("a detachment has the problems %v", got)
	}
	s.Problem.Starts = []plan.Start{{State: plan.State{ClassicLBExists: true}}}
	if err := d.Verify(s); err == nil || !strings.Contains(err.Error(), "lacks api.elb.example.com in spec.additionalSans") {
		t.Errorf("files without the old name: %v", err)
	}
}

func TestAllowAcceptsAChangeButNeverAnEmptyAddressList(t *testing.T) {
	s := stepOn(cluster.AWS, plan.StepUpdateWorkers, toNone...)
	s.Allow = []string{workersGroup, workersTemplate}
	for dir, want := range map[string][]Code{patched(t): nil, terraformtest.Golden(t, "minimal-dns-none"): {EmptyAddresses}} {
		d := open(t, dir)
		if got := codes(t, d, savedPlan(t, d, s, change(workersGroup, "create", "delete")), s); !slices.Equal(got, want) {
			t.Errorf("problems %v, want %v", got, want)
		}
	}
}

func TestVerify(t *testing.T) {
	for name, tt := range map[string]struct{ file, from, to, want string }{
		"as generated":      {"kubernetes.tf", "\n", "\n", ""},
		"by kOps 1.35":      {"data/aws_s3_object_kops-version.txt_content", "1.36.2", "1.35.1", "was generated by kOps 1.35.1; generate it with kOps 1.36"},
		"before set-none":   {"data/aws_s3_object_cluster-completed.spec_content", "type: None", "type: Private", "was generated with spec.topology.dns.type Private"},
		"another cluster":   {"data/aws_s3_object_cluster-completed.spec_content", "name: minimal.example.com", "name: vega.example.com", "was generated for cluster vega.example.com"},
		"an edited config":  {"data/aws_s3_object_nodeupconfig-nodes_content", "ClusterName", "# edited\nClusterName", "does not have the hash in the user-data of nodes"},
		"an edited add-on":  {"data/aws_s3_object_minimal.example.com-addons-coredns.addons.k8s.io-k8s-1.12_content", "kind: Service\n", "kind: Other\n", "addons/coredns.addons.k8s.io/k8s-1.12.yaml does not match"},
		"no managed object": {"kubernetes.tf", "cluster-completed.spec_content", "other", "TerraformManagedFiles"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := patched(t)
			edit(t, dir, tt.file, tt.from, tt.to)
			err := open(t, dir).Verify(stepOn(cluster.AWS, plan.StepUpdateWorkers, toNone...))
			if (err == nil) != (tt.want == "") || err != nil && (!strings.Contains(err.Error(), tt.want) || strings.Contains(err.Error(), "\n")) {
				t.Errorf("error %v, want one line with %q", err, tt.want)
			}
		})
	}
}

func TestWhatIsNoSavedPlanIsNamed(t *testing.T) {
	for input, want := range map[string]string{
		"":                                     "empty",
		"Terraform will perform":               "not a Terraform plan in JSON",
		`{"format_version":"1.0","values":{}}`: "a Terraform state",
		`{"format_version":"2.0"}`:             `format_version "2.0" is unknown`,
		`{"format_version":"1.2","planned_values":{},"resource_changes":"hunter2"}`: "not a Terraform plan in JSON",
	} {
		if _, err := ReadSavedPlan(strings.NewReader(input)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: error %v, want %q", input, err, want)
		}
	}
}
