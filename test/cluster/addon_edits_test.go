//go:build kops && full

package cluster

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/addons"
	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// An addonEdit is something that a person or a controller does to an object in kube-system.
type addonEdit struct {
	// command has the arguments of kubectl, in which OBJECT stands for the object.
	object, command string
	// holds is a pattern that the object's JSON matches while the edit is in place. With a leading ! it does not match then.
	holds string
	// named has the texts of the edit's finding, and is nil if it must have none.
	named []string
	// fixed means that Muster must print a kops edit, and byController that the edit may be lost without a finding.
	fixed, byController bool
}

// patchAs returns the command that applies a strategic merge patch as a field manager.
func patchAs(manager, patch string) string {
	return "patch OBJECT --field-manager " + manager + " --patch '" + patch + "'"
}

func inContainer(name, fields string) string {
	return fmt.Sprintf(`{"spec":{"template":{"spec":{"containers":[{"name":%q,%s}]}}}}`, name, fields)
}

// editWith returns the command that has sed edit an object in kubectl edit.
func editWith(script string) string { return "edit OBJECT <<'SED'\n" + script + "\nSED" }

const secretValue = "hunter2-Zx81"

var (
	editsOfAnyAddons = []addonEdit{
		{object: "ConfigMap/coredns", command: editWith(`s/^    \.:53 {/    corp.example.com:53 {\n      forward . 10.9.0.53\n    }\n&/`),
			holds: `corp\.example\.com`, named: []string{"data.Corefile", "forward . 10.9.0.53"}, fixed: true},
		{object: "Deployment/coredns", command: "set resources OBJECT --limits memory=0.5Gi", holds: "512Mi", named: []string{"limits.memory", "512Mi -> 170Mi"}, fixed: true},
		{object: "Deployment/coredns", command: "set env OBJECT GOMAXPROCS=3", holds: "GOMAXPROCS"},
		{object: "Deployment/coredns", command: "scale OBJECT --replicas 5", holds: `"replicas": 5`},
		{object: "Deployment/coredns", command: "rollout restart OBJECT", holds: "restartedAt"},
		{object: "Deployment/coredns", command: patchAs("kubectl-patch", `{"spec":{"template":{"spec":{"nodeSelector":{"pool":"system"}}}}}`),
			holds: `"pool"`, named: []string{"nodeSelector", "pool: system"}},
		{object: "Deployment/coredns", command: patchAs("kubectl-edit", inContainer("coredns", `"env":[{"name":"UPSTREAM","value":"`+secretValue+`"}]`)),
			holds: secretValue, named: []string{"env[UPSTREAM]"}},
		{object: "PodDisruptionBudget/kube-dns", command: "delete OBJECT", holds: "!kube-dns", named: []string{"create it again"}},
		{object: "ClusterRole/system:coredns", command: `patch OBJECT --type json --patch '[{"op":"add","path":"/rules/-","value":{"apiGroups":[""],"resources":["nodes"],"verbs":["get"]}}]'`,
			holds: `"nodes"`, named: []string{"rules", "resources: nodes"}},
		{object: "DaemonSet/kops-controller", command: `patch OBJECT --type json --patch '[{"op":"remove","path":"/spec/template/spec/priorityClassName"}]'`,
			holds: "!priorityClassName", named: []string{"priorityClassName", "nothing -> system-cluster-critical"}},
		{object: "Deployment/ebs-csi-controller", command: "patch OBJECT --subresource scale --field-manager kube-controller-manager --type merge --patch '{\"spec\":{\"replicas\":4}}'",
			holds: `"replicas": 4`, byController: true},
		{object: "Deployment/aws-node-termination-handler", command: "scale OBJECT --replicas 0", holds: `"replicas": 0`, named: []string{"replicas", "0 -> 1"}},
		{object: "Deployment/dns-controller", command: "set resources OBJECT --requests cpu=77m", holds: "77m"}, // which nobody would miss
		{object: "Deployment/dns-controller", command: editWith("s/--watch-ingress=false/--watch-ingress=true/"),
			holds: "watch-ingress=true", named: []string{"delete it", "--watch-ingress=true"}},
		{object: "LimitRange/limits", command: editWith("s/cpu: 100m/cpu: 10m/"), holds: `"10m"`}, // which kOps 1.36 does not apply again
	}
	editsOfCilium = []addonEdit{
		{object: "ConfigMap/cilium-config", command: editWith("s/monitor-aggregation: medium/monitor-aggregation: maximum/"),
			holds: "maximum", named: []string{"data.monitor-aggregation", "maximum -> medium"}, fixed: true},
		{object: "ConfigMap/cilium-config", command: editWith(`s/^data:/&\n  mtu: "1410"/`), holds: "1410", named: []string{"data.mtu", "1410 -> nothing"}},
		{object: "ConfigMap/cilium-config", command: `patch OBJECT --patch '{"data":{"enable-host-firewall":"true"}}'`, holds: `enable-host-firewall": "true`,
			named: []string{"data.enable-host-firewall", "true -> false"}}, // only kOps 1.36 has this key
		{object: "ConfigMap/cilium-config", command: `patch OBJECT --patch '{"data":{"tunnel-port":"8473"}}'`, holds: "8473"}, // and neither has this one
		{object: "Deployment/cluster-autoscaler", command: editWith("s/--scale-down-delay-after-add=10m0s/--scale-down-delay-after-add=30m0s/"),
			holds: "30m0s", named: []string{"--scale-down-delay-after-add=30m0s -> --scale-down-delay-after-add=10m0s"}, fixed: true},
		{object: "Service/metrics", command: "expose deployment aws-node-termination-handler --name metrics --port 8085", holds: "8085", named: []string{"delete it"}},
	}
	// kOps 1.36.2 has the same manifest as 1.35.1, and so does not apply it.
	editsOfCalico = []addonEdit{
		{object: "DaemonSet/calico-node", command: "set env OBJECT --containers calico-node FELIX_LOGSEVERITYSCREEN=warning", holds: `"warning"`},
		{object: "DaemonSet/calico-node", command: "set env OBJECT --containers calico-node FELIX_USAGEREPORTINGENABLED=false", holds: "USAGEREPORTING"},
	}
	editsOfAmazonVPC = []addonEdit{
		{object: "DaemonSet/aws-node", command: "set env OBJECT --containers aws-node WARM_ENI_TARGET=7", holds: `"7"`, named: []string{"WARM_ENI_TARGET", "7 -> 1"}, fixed: true},
		{object: "DaemonSet/aws-node", command: "set env OBJECT --containers aws-node WARM_IP_TARGET=5", holds: "WARM_IP_TARGET"},
	}
)

// The operator does what Muster prints, and accepts the rest. kOps 1.36 then undoes exactly the edits that were accepted.
func TestEditsOfAddonsAreNamedOrSurvive(t *testing.T) {
	fixture.UseRealKops(t)
	for _, tt := range []struct {
		networking string
		fields     map[string]string
		edits      []addonEdit
	}{
		{"cilium", map[string]string{"": "spec.clusterAutoscaler.enabled=true"}, slices.Concat(editsOfAnyAddons, editsOfCilium)},
		{"calico", nil, editsOfCalico},
		{"amazonvpc", nil, editsOfAmazonVPC},
	} {
		t.Run(tt.networking, func(t *testing.T) {
			s := emptyAccount(t, "prod.k8s.local")
			s.useClients()
			s.realAddons = true
			s.createByKops(tt.fields, "--node-count=1", "--networking="+tt.networking)
			s.applyAddons(os.Getenv("KOPS_BEFORE"))
			if untouched := s.migrateCommand(0, "--dry-run"); printedFinding.MatchString(untouched) {
				t.Error("the untouched cluster has a finding about a change")
			}
			s.migrateWithAddonEdits(append(tt.edits, s.editsOfEachAddon()...))
		})
	}
}

// applyAddons does what a control-plane node does. No add-on has pods here, so kOps may find its PodDisruptionBudget unhealthy afterwards.
func (s *setup) applyAddons(binary string) {
	out, err := exec.CommandContext(s.Context(), binary, "toolbox", "addons", "apply", stateStore+"/"+s.name+"/addons/bootstrap-channel.yaml", "--yes").CombinedOutput()
	if err != nil && (!bytes.Contains(out, []byte("not all objects were healthy")) || bytes.Contains(out, []byte("error from apply"))) {
		s.Fatalf("%v\n%s", err, out)
	}
}

// editsOfEachAddon annotates one object of each add-on in two ways. kOps keeps what kubectl annotate has added. It removes what kubectl
// edit has added if it applies the add-on again, so only the outcome tells whether that edit needs a finding.
func (s *setup) editsOfEachAddon() (edits []addonEdit) {
	channel, err := addons.Parse([]byte(s.editObject("addons/bootstrap-channel.yaml")))
	if err != nil {
		s.Fatal(err)
	}
	for n, a := range channel {
		objects, err := addondiff.Parse([]byte(s.editObject("addons/" + a.Manifest)))
		if err != nil || len(objects) == 0 {
			s.Fatalf("%s has %d objects: %v", a.Name, len(objects), err)
		}
		o, _ := lists.Find(objects, func(o addondiff.Object) bool { return o.ID().Kind != "PodDisruptionBudget" }) // which another edit deletes
		object, value := o.ID().Kind+"/"+o.ID().Name, fmt.Sprint(47100+n)
		edits = append(edits,
			addonEdit{object: object, command: "annotate OBJECT --field-manager kubectl-edit example.com/edited=" + value, holds: value, named: []string{}},
			addonEdit{object: object, command: "annotate OBJECT example.com/annotated=yes", holds: "annotated"})
	}
	return edits
}

func (s *setup) kubectl(object, command string) string {
	namespace := map[bool]string{false: "kube-system", true: "default"}[strings.HasPrefix(object, "LimitRange/")]
	editor := `KUBE_EDITOR='sed --in-place --file /dev/stdin' `
	return s.typeLine(0, editor+"kubectl --namespace "+namespace+" "+strings.ReplaceAll(command, "OBJECT", object))
}

func (s *setup) addonEditIsInPlace(e addonEdit) bool {
	pattern, isAbsence := strings.CutPrefix(e.holds, "!")
	return regexp.MustCompile(pattern).MatchString(s.kubectl(e.object, "get OBJECT --ignore-not-found --output json | grep -E -e '"+pattern+"' || true")) != isAbsence
}

var printedKubectl = regexp.MustCompile(`(?m)^ +(kubectl .*)$`)

func (s *setup) migrateWithAddonEdits(edits []addonEdit) {
	for _, e := range edits {
		if s.kubectl(e.object, e.command); !s.addonEditIsInPlace(e) {
			s.Fatalf("%s has no effect on %s", e.command, e.object)
		}
	}
	refusal := s.migrateCommand(4, "--dry-run")
	if strings.Contains(refusal, secretValue) {
		s.Error("the value of a variable is shown")
	}
	findings := printedFinding.FindAllString(refusal, -1)
	for _, command := range printedKubectl.FindAllStringSubmatch(refusal, -1) {
		s.typeLine(0, command[1])
	}
	unlabels := func(finding string) bool {
		return strings.Contains(finding, " label ") && adviceOf(finding) != withoutFix
	}
	flags := s.followAdvice(strings.Join(slices.DeleteFunc(slices.Clone(findings), unlabels), ""))
	ready := s.migrateCommand(0, append(flags, "--dry-run")...)
	if s.wantOutput(ready, "Ready."); strings.Contains(ready, "MU751") {
		s.Error("a fix has left a warning")
	}

	s.kops("edit", "cluster", "--set=spec.topology.dns.type=None")
	s.kops("update", "cluster", "--create-kube-config=false", "--ignore-kubelet-version-skew", "--yes")
	s.applyAddons(os.Getenv("KOPS"))
	matched := map[string]bool{}
	for _, e := range edits {
		_, name, _ := strings.Cut(e.object, "/")
		texts := slices.Concat(e.named, []string{"/" + name})
		if len(e.named) == 0 {
			texts = append(texts, e.holds)
		}
		finding, named := lists.Find(findings, func(finding string) bool {
			return e.named != nil && !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(oneLine(finding), text) })
		})
		matched[finding] = true
		accepted, survives := adviceOf(finding) == withoutFix, s.addonEditIsInPlace(e)
		isDeleted := strings.Contains(e.object, "dns-controller") // which is the purpose of the migration
		switch {
		case len(e.named) > 0 && !named, e.fixed != (adviceOf(finding) == fixedByEdit):
			s.Errorf("%s: want a finding with %q, and with a kops edit: %t; got %q", e.object, e.named, e.fixed, finding)
		case accepted == survives && !e.byController && (!isDeleted || len(e.named) > 0):
			s.Errorf("%s, %s: it was accepted: %t; it survives: %t", e.object, e.command, accepted, survives)
		}
		fmt.Printf("edit | %s | %s | %s | named: %t | fixed: %t | survives: %t\n", s.Name(), e.object, e.holds, named, named && !accepted, survives)
	}
	for _, finding := range findings {
		if !matched[finding] {
			s.Errorf("no edit has caused this finding:\n%s", finding)
		}
	}
}
