package upgrade_test

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/unapplied"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/shell"
)

const fixesFile = "testdata/fixes.txt"

// A fix is a command that Muster prints for a spec.
type fix struct {
	id      string // of the finding, or of the difference between releases
	files   files
	release kops.Release // that the cluster has
	command string
	remains func(files) bool // whether a spec has the finding
}

func (f fix) String() string { return fmt.Sprintf("%s %s %s", f.id, f.release, f.command) }

// findingCases are specs with a finding whose fix is a command. seen adds what the audit would observe besides.
var findingCases = []struct {
	id, variant string
	release     kops.Release
	seen        func(*testing.T, *audit.Input)
}{
	{"MU601", "{cluster: {api: {loadBalancer: {class: Classic, accessLog: {bucket: logs, interval: 5}}}}}", kops.Release135, nil},
	{"MU602", "{cluster: {api: {loadBalancer: null, dns: {}}}}", kops.Release135, nil},
	{"MU602", "{cluster: {api: {loadBalancer: null, dns: {}}, subnets: " + privateSubnets + "}}", kops.Release135, nil},
	{"MU605", "{cluster: {topology: {dns: {type: None}}, gossipConfig: {protocol: mesh}}}", kops.Release136, nil},
	{"MU605", "{cluster: {topology: {dns: {type: None}}, dnsControllerGossipConfig: {}}}", kops.Release136, nil},
	{"MU607", "{cluster: {api: {loadBalancer: {type: Internal, useForInternalApi: true}}, subnets: " + privateSubnets + "}}", kops.Release135, nil},
	{"MU609", "{cluster: {api: {loadBalancer: {sslCertificate: 'arn:aws:acm:us-east-1:123456789012:certificate/a', sslPolicy: ELBSecurityPolicy-2016-08}}}}", kops.Release135, nil},
	{"MU704", "{cluster: {kubernetesVersion: 1.33.4}}", kops.Release135, lastUpdate("kubernetesVersion: 1.33.5")},
	{"MU707", "{nodes: {image: 099720109477/ubuntu/images/hvm-ssd/ubuntu-focal-20.04-amd64-server-20250101}}", kops.Release135, nil},
	{"MU711", "{nodes: {rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}}", kops.Release135, fullSubnet},
	{"MU713", "{nodes: {suspendProcesses: [AZRebalance, Launch]}}", kops.Release135, nil},
	{"MU718", `{cluster: {kubeAPIServer: {encryptionProviderConfig: /srv/kms.yaml}, additionalPolicies: {master: '[{"Effect": "Allow", "Action": "s3:Get*", "Resource": "*"}]'}}}`, kops.Release135, nil},
	{"MU740", "{cluster: {api: {loadBalancer: null, dns: {}}}}", kops.Release136,
		lastUpdate("kubernetesVersion: 1.33.5, topology: {dns: {type: None}}, api: {loadBalancer: {type: Public, class: Network}}")},
	{"MU775", "{cluster: {kubernetesVersion: 1.34.2, networking: {cni: null, kubenet: {}}}}", kops.Release135, nil},
}

const privateSubnets = "[{name: us-east-1a, zone: us-east-1a, type: Private, cidr: 172.20.0.0/19}, {name: utility, zone: us-east-1a, type: Utility, cidr: 172.20.32.0/22}]"

// notMechanical has every other finding and difference that asks for a change, by the reason why no edit of the spec makes it.
var notMechanical = map[string]string{
	"the migration, or the upgrade path, is the fix":          "MU101 MU102 MU104 MU201 MU202 MU205 MU206 MU310 MU311 MU312 MU313 MU402 MU506 MU606 MU706",
	"Muster lacks access or information":                      "MU103 MU204 MU502 MU504 MU700",
	"the cause is in the cloud, and has to be found first":    "MU203 MU207 MU314 MU315 MU322 MU501 MU505 MU712 MU717 MU722 MU723 MU725 MU729",
	"the cause is on a node or in the API, not in the spec":   "MU320 MU321 MU323 MU324 MU325 MU327 MU329 MU503 MU710 MU714 MU715 MU724 MU726 MU727 MU728 MU754 MU760 MU764 MU765 MU766 MU767 MU768",
	"the cause is an object in the state store, not the spec": "MU716 MU730 MU731 MU732 MU733",
	"the operator has to decide, or to move workloads first":  "MU326 MU328 MU330 MU603 MU604 MU610 MU705 MU708 MU719 MU720 MU721 MU761 MU763 MU776 kopeio",
	"the cause is in the operator's environment":              "MU777",
	"its fixes are those of the differences between releases": "MU701 MU702",
	"test/cluster pastes the fixes of edits by hand":          "MU750 MU751 MU752 MU753 MU762 MU770",
	"the fake has no other cloud than AWS":                    "MU608 gce-zones azure-calico azure-store-url",
	"the new value is the operator's":                         "kubernetes-too-new file-repository etcd-version containerd-additions containerd-server-additions containerd-registry-tls containerd-mirror-file eviction-list joined-kubelet-entries karpenter-disabled karpenter-range karpenter-excluded-types image-volume",
}

func TestKopsHasAppliedEveryPrintedFix(t *testing.T) {
	printed := lists.Map(printedFixes(t), fix.String)
	if applied := readAppliedFixes(t); !slices.Equal(printed, applied) {
		t.Errorf("Muster prints\n%s\nand kOps has applied\n%s\nrun make test-kops FULL=1 IN=test/upgrade REFUSALS=missing", strings.Join(printed, "\n"), strings.Join(applied, "\n"))
	}
}

// blockingDifference matches the rows of internal/kops that become findings.
var blockingDifference = regexp.MustCompile(`id: "(.*?)",.* impact: (?:Refused|Breaks),`)

func TestEveryFindingHasAnAppliedFixOrAReason(t *testing.T) {
	ids := lists.Map(audit.Rules(), func(r audit.Rule) string { return r.ID })
	source, err := os.ReadFile("../../internal/kops/upgrade_differences.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range blockingDifference.FindAllSubmatch(source, -1) {
		ids = append(ids, string(m[1]))
	}
	covered := lists.Map(printedFixes(t), func(f fix) string { return f.id })
	slices.Sort(covered)
	covered = slices.Compact(covered)
	for _, excused := range notMechanical {
		covered = append(covered, strings.Fields(excused)...)
	}
	for _, id := range ids {
		if at := slices.Index(covered, id); at >= 0 {
			covered = slices.Delete(covered, at, at+1)
		} else {
			t.Errorf("%s: add a spec that has it, or a reason to notMechanical", id)
		}
	}
	if len(covered) > 0 {
		t.Errorf("%s: no such finding, or it has both a fix and a reason", covered)
	}
}

func readAppliedFixes(t *testing.T) []string {
	t.Helper()
	text, err := os.ReadFile(fixesFile)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}

// printedFixes returns the fixes of findingCases, and each distinct one of the generated specs.
func printedFixes(t *testing.T) (all []fix) {
	t.Helper()
	specs := generate(t)
	for _, c := range findingCases {
		var variant object
		if err := yaml.Unmarshal([]byte(c.variant), &variant); err != nil {
			t.Fatal(err)
		}
		f := fix{id: c.id, files: specs[0].with(variant).filesFor(kops.Release135), release: c.release}
		f.remains = func(edited files) bool { return adviceOn(t, c.id, edited, c.release, c.seen) != "" }
		_, command, _ := shell.CutCommand(adviceOn(t, c.id, f.files, c.release, c.seen))
		if f.command = strings.Join(command, " "); !strings.HasPrefix(f.command, "kops edit") {
			t.Fatalf("%s %s: the fix is %q; want an edit", c.id, c.variant, f.command)
		}
		all = append(all, f)
	}
	specs = append(specs, // which the generated ones lack, since kOps 1.35 refuses them, they take two topics, or no release refuses them
		specs[0].with(object{"cluster": object{"masterKubelet": object{"podInfraContainerImage": "pause"}}}),
		specs[0].with(object{"nodes": object{"kubelet": object{"clusterDNS": "169.254.20.10,100.64.0.10"}}}),
		specs[0].with(object{"cluster": object{"containerd": object{"version": "1.7.28", "runc": object{"version": "1.3.0"}}}, "nodes": object{"containerd": object{"version": "2.1.4"}}}))
	for _, s := range slices.DeleteFunc(specs, func(s spec) bool { return len(s.variants) != 1 }) {
		for _, release := range append([]kops.Release{kops.Release135}, judged...) {
			f, ok := fixOfDifference(t, s.filesFor(release), release)
			if ok && !slices.ContainsFunc(all, func(other fix) bool { return other.String() == f.String() }) {
				all = append(all, f)
			}
		}
	}
	return all
}

// fixOfDifference returns the fix of a spec's only blocker, if that is new in the release and takes no decision.
func fixOfDifference(t *testing.T, f files, release kops.Release) (_ fix, ok bool) {
	t.Helper()
	blockersOf := func(f files) []kops.SpecProblem {
		return slices.DeleteFunc(problemsOf(t, f, release), func(p kops.SpecProblem) bool { return !p.Impact.Blocks() })
	}
	blockers := blockersOf(f)
	if len(blockers) != 1 || blockers[0].Since != release || len(blockers[0].Edit) == 0 {
		return fix{}, false
	}
	command := blockers[0].EditCommand(shell.Target{Name: clusterName}).String()
	return fix{blockers[0].ID, f, max(release-1, kops.Release135), command, func(edited files) bool { return len(blockersOf(edited)) > 0 }}, true
}

// adviceOn returns what the audit advises for a finding; empty if the cluster does not have it.
func adviceOn(t *testing.T, id string, f files, release kops.Release, seen func(*testing.T, *audit.Input)) string {
	t.Helper()
	in := audit.Input{Version: fmt.Sprintf("%s.%d", release, kops.LatestPatch(release))}
	var err error
	if in.Spec, err = cluster.Parse("generated.yaml", f.manifest()); err != nil {
		t.Fatal(err)
	}
	if in.Manifest, err = audit.ReadManifest(f.manifest()); err != nil {
		t.Fatal(err)
	}
	if seen != nil {
		seen(t, &in)
	}
	finding, found := lists.Find(audit.Run(in, nil).Findings, func(f audit.Finding) bool { return f.ID == id })
	if found && (id == "MU601" || id == audit.NoLoadBalancer) { // the run prints the edit
		return "run: " + in.Shell().Kops("edit cluster").Add("%s", in.Spec.BalancerEdit()).String()
	}
	return finding.Next
}

// lastUpdate gives a cluster the completed spec with these fields.
func lastUpdate(fields string) func(*testing.T, *audit.Input) {
	return func(t *testing.T, in *audit.Input) {
		t.Helper()
		var err error
		if in.Inspection.LastUpdate.Completed, err = unapplied.ParseCompleted([]byte("{apiVersion: kops.k8s.io/v1alpha2, kind: Cluster, spec: {" + fields + "}}")); err != nil {
			t.Fatal(err)
		}
	}
}

// fullSubnet gives the workers a subnet without a free address.
func fullSubnet(_ *testing.T, in *audit.Input) {
	workers := in.Spec.GroupsOf(cluster.RoleNode)[0]
	in.Cloud = &cloud.Observation{
		Groups:        []cloud.Group{{Name: workers.Name, Role: workers.Role, Subnets: []string{"subnet-1"}, Instances: []cloud.Instance{{ID: "i-1"}}}},
		LoadBalancers: []cloud.LoadBalancer{{Name: "api", Class: "network"}},
	}
	surge, _ := strconv.Atoi(workers.RollingUpdate.MaxSurge)
	in.Inspection.Run.Capacity = &audit.Capacity{Subnets: []cloud.Subnet{{ID: "subnet-1"}}, Surge: map[string]int{workers.Name: surge}}
}
