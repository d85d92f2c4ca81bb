package audit

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

const (
	kmsPlugin       = "kubeAPIServer: {encryptionProviderConfig: /srv/encryption.yaml}"
	ownRegistry     = "assets: {containerRegistry: registry.example.com}"
	tolerantCoreDNS = "kubeDNS: {tolerations: [{operator: Exists}]}"
)

// findIn returns the finding with an ID among those that a part of the report of a gossip cluster has.
func findIn(part func(Report) []Finding, id string, c change) (Finding, bool) {
	in := healthy()
	both(gossiping, c)(&in)
	return lists.Find(part(Run(in, nil)), func(f Finding) bool { return f.ID == id })
}

func TestWhatCallsKMSOnTheControlPlaneNeedsAPolicyOfItsOwn(t *testing.T) {
	const key = "arn:aws:kms:us-east-1:123456789012:key/a-1"
	allow := func(actions, resource string) string {
		return fmt.Sprintf(`[{"Effect": "Allow", "Action": %s, "Resource": %q}]`, actions, resource)
	}
	spec := func(fields ...string) change { return withFields(t, strings.Join(fields, ", ")) }
	additional := func(statements string) string { return "additionalPolicies: {master: '" + statements + "'}" }
	inline := func(policy string) change {
		return func(in *Input) { in.Cloud.Roles[0].Policies[policy] = `{"Statement": ` + allow(`"kms:*"`, "*") + `}` }
	}
	attached := func(in *Input) {
		role := &in.Cloud.Roles[0]
		role.Managed, role.Attached = []string{"kms"}, []cloud.AttachedPolicy{{Name: "kms", Document: `{"Statement": ` + allow(`"kms:*"`, "*") + `}`}}
	}
	const external = "externalPolicies: {master: ['arn:aws:iam::123456789012:policy/kms']}"
	config := func(content string) string { return "fileAssets: [{path: /srv/encryption.yaml, " + content + "}]" }
	pod := "fileAssets: [{roles: [Master], content: 'args: [--key=" + key + "]'}]"
	for what, tt := range map[string]struct {
		change change
		blocks bool
	}{
		"a configuration that is not in the spec": {spec(kmsPlugin), true},
		"a KMS provider":                       {spec(kmsPlugin, config("content: 'providers: [{kms: {}}]'")), true},
		"a KMS provider in base64":             {spec(kmsPlugin, config("isBase64: true, content: "+base64.StdEncoding.EncodeToString([]byte("- kms: {}")))), true},
		"only a local key":                     {spec(kmsPlugin, config("content: 'providers: [{aescbc: {}}]'")), false},
		"a static pod with a key":              {spec(pod), true},
		"a hook that decrypts":                 {spec("hooks: [{manifest: 'ExecStart=aws kms decrypt'}]"), true},
		"a file of the workers":                {spec(strings.Replace(pod, "Master", "Node", 1)), false},
		"encrypted volumes":                    {spec("etcdClusters: [{name: main, etcdMembers: [{name: a, kmsKeyId: '" + key + "'}]}]"), false},
		"a policy for the key":                 {spec(pod, additional(allow(`"kms:*crypt"`, key))), false},
		"a policy for another key":             {spec(pod, additional(allow(`"kms:*"`, key+"0"))), true},
		"a policy for an unknown key":          {spec(kmsPlugin, additional(allow(`"kms:*"`, key))), false},
		"a policy for a bucket":                {spec(kmsPlugin, additional(allow(`"*"`, "arn:aws:s3:::b"))), true},
		"a policy that only decrypts":          {spec(kmsPlugin, additional(allow(`"kms:Decrypt"`, "*"))), true},
		"an inline policy of the operator":     {both(spec(kmsPlugin), inline("kms")), false},
		"an external policy":                   {both(spec(kmsPlugin, external), attached), false},
		"an external policy that was not read": {spec(kmsPlugin, external), true},
		"a policy that was attached by hand":   {both(spec(kmsPlugin), attached), true},
		"kOps's own policy":                    {both(spec(kmsPlugin), inline("masters")), true},
		"a policy that the spec does not have": {both(spec(kmsPlugin), inline("additional.masters")), true},
		"a role of the operator":               {both(spec(kmsPlugin), func(in *Input) { in.Spec.Groups[0].Profile = "own" }), false},
		"after an update with kOps 1.36":       {both(spec(kmsPlugin), func(in *Input) { in.Version = "1.36.2" }), false},
	} {
		if f, blocks := findIn(Report.Blockers, "MU718", tt.change); blocks != tt.blocks {
			t.Errorf("%s: got %q, want a blocker: %t", what, f.Observed, tt.blocks)
		}
	}
	in := healthy()
	both(gossiping, spec(kmsPlugin, external), attached)(&in)
	in.Cloud.Roles[0].Attached[0] = cloud.AttachedPolicy{Name: "kms", ReadError: "iam:GetPolicy: AccessDenied", Denied: true}
	if r := Run(in, nil); strings.Contains(Summaries(r.Blockers(), ""), "MU718") || !strings.Contains(strings.Join(r.Denied, "\n"), "MU718") {
		t.Errorf("a policy that Muster may not read gives the blockers %+v, and the denied reads %q", r.Blockers(), r.Denied)
	}
	f, _ := findIn(Report.Blockers, "MU718", spec(pod, additional(allow(`"s3:Get*"`, "*"))))
	want := `--set '"spec.additionalPolicies=control-plane=[{""Effect"":""Allow"",""Action"":""s3:Get*"",""Resource"":""*""},` +
		`{""Effect"":""Allow"",""Action"":[""kms:Decrypt"",""kms:Encrypt""],""Resource"":[""` + key + `""]}]"' && kops `
	if !strings.Contains(commandOf(f), want) {
		t.Errorf("the fix is %s, want one with %s", commandOf(f), want)
	}
}

func TestCoreDNSOnTheControlPlaneBlocksUntilItIsKeptOnWorkers(t *testing.T) {
	const taint = "node-role.kubernetes.io/control-plane"
	affinity := func(expression string) string {
		return "kubeDNS: {tolerations: [{operator: Exists}], affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [" + expression + "]}]}}}}"
	}
	for fields, want := range map[string]bool{
		"":                           false,
		tolerantCoreDNS:              true,
		"karpenter: {enabled: true}": true,
		"kubeDNS: {tolerations: [{key: " + taint + ", effect: NoSchedule}]}":     true,
		"kubeDNS: {tolerations: [{operator: Exists, effect: NoExecute}]}":        false,
		"kubeDNS: {tolerations: [{key: CriticalAddonsOnly, operator: Exists}]}":  false,
		"kubeDNS: {tolerations: [{operator: Exists}], externalCoreFile: '.:53'}": false,
		affinity("{key: " + taint + ", operator: Exists}"):                       true,
		affinity("{key: " + taint + ", operator: DoesNotExist}"):                 false,
		affinity("{key: node-role.kubernetes.io/node, operator: Exists}"):        false,
	} {
		if f, blocks := findIn(Report.Blockers, "MU330", withFields(t, fields)); blocks != want {
			t.Errorf("%s: got %q, want a blocker: %t", fields, f.Observed, want)
		}
	}
}

// stopsStart reports whether a finding keeps a run from starting.
func stopsStart(in Input, id string, accepted ...Acceptance) bool {
	return slices.ContainsFunc(CheckUpgrade(in, cluster.None, accepted...).Blockers, func(f Finding) bool { return f.ID == id })
}

func TestCoreDNSOnTheControlPlaneBlocksOnlyIfPodsAskForTheName(t *testing.T) {
	const withIRSA = "karpenter: {enabled: true}, serviceAccountIssuerDiscovery: {discoveryStore: 's3://oidc'}"
	issuer := func(host string) string {
		return tolerantCoreDNS + ", kubeAPIServer: {serviceAccountIssuer: 'https://" + host + "'}"
	}

	names := []string{"api.internal." + name}
	addons := []Workload{{Namespace: "kube-system", Owner: "Deployment karpenter", Names: names}, {Owner: "DaemonSet cni", Names: names, HostNetwork: true}}
	web := Workload{Namespace: "shop", Owner: "Deployment web", Names: names}

	for what, tt := range map[string]struct {
		fields    string
		workloads *Workloads
		blocks    bool
		ending    string
	}{
		"the default issuer":        {tolerantCoreDNS, &Workloads{}, true, "it is the issuer's"},
		"the same issuer by name":   {issuer(names[0]), &Workloads{}, true, "it is the issuer's"},
		"another issuer":            {issuer("oidc.example.com"), &Workloads{}, false, "or environment"},
		"Karpenter":                 {withIRSA, &Workloads{Pods: addons}, false, "or environment"},
		"a pod that has the name":   {withIRSA, &Workloads{Pods: append(addons, web)}, true, "names: shop/Deployment web"},
		"pods that were not listed": {withIRSA, &Workloads{Gaps: []cloud.Gap{{What: GapPods}}}, false, "which pods use the name"},
	} {
		in := healthy()
		both(gossiping, withFields(t, tt.fields))(&in)
		in.Workloads = tt.workloads

		f, _ := lists.Find(Run(in, nil).Findings, func(f Finding) bool { return f.ID == "MU330" })
		if stopsStart(in, "MU330") != tt.blocks || !strings.HasSuffix(f.Observed, tt.ending) {
			t.Errorf("%s: got %q, which blocks %s; want it to end in %q, and a blocker: %t", what, f.Observed, f.Blocks, tt.ending, tt.blocks)
		}
	}

	migrated := healthy()
	withFields(t, tolerantCoreDNS)(&migrated)
	migrated.Upgrading = true
	if stopsStart(migrated, "MU330") {
		t.Error("the upgrade of a cluster that has left gossip is blocked, although it changes no answer")
	}
}

func classicWithLog(log *cluster.AccessLog) change {
	return func(in *Input) {
		in.Spec.API.LoadBalancer.Class, in.Spec.API.LoadBalancer.AccessLog = cluster.LoadBalancerClassic, log
	}
}

func TestAHarmThatOnlyTheOperatorCanJudgeBlocksUntilItIsAccepted(t *testing.T) {
	volume := func(hasFewNodes bool) change {
		return withRun(RunInspection{ZonalVolumes: []ZonalVolume{{Claim: "shop/data", Zone: "a", Group: workers, HasFewNodes: hasFewNodes}}})
	}

	for id, tt := range map[string]struct{ harmful, harmless change }{
		"MU330": {withFields(t, tolerantCoreDNS), withFields(t, "")},
		"MU610": {classicWithLog(&cluster.AccessLog{Bucket: "logs"}), classicWithLog(nil)},
		"MU761": {volume(true), volume(false)},
	} {
		in, other := healthy(), healthy()
		both(gossiping, tt.harmful)(&in)
		both(gossiping, tt.harmless)(&other)

		accepted := Acceptance{ID: id, Until: in.Now.AddDate(0, 0, 1)}
		if got := [3]bool{stopsStart(in, id), stopsStart(in, id, accepted), stopsStart(other, id)}; got != [3]bool{true, false, false} {
			t.Errorf("%s blocks as it is, when accepted, and when fixed: %v; want only the first", id, got)
		}
	}
}

func TestAMirrorIsFilledByTheKopsThatMigrates(t *testing.T) {
	latest := "kops-" + kops.MigrationRelease.LatestVersion()
	for what, tt := range map[string]struct {
		change change
		binary string
	}{
		"images":                  {withFields(t, ownRegistry), latest},
		"files":                   {withFields(t, "assets: {fileRepository: 'https://files.example.com'}"), latest},
		"a proxy":                 {withFields(t, "assets: {containerProxy: proxy.example.com}"), ""},
		"a known binary":          {both(withFields(t, ownRegistry), func(in *Input) { in.MigrationKopsBinary = "/opt/kops" }), "/opt/kops"},
		"the binary of a preview": {both(withFields(t, ownRegistry), previewed(Previews{KopsBinary: "./kops", KopsVersion: "1.36.9"})), "./kops"},
		"an older patch":          {both(withFields(t, ownRegistry), func(in *Input) { in.Version = "1.36.0" }), latest},
	} {
		f, warns := findIn(Report.Warnings, "MU722", tt.change)
		if want := tt.binary + " get assets --name " + name + " --copy"; warns != (tt.binary != "") || warns && commandOf(f) != want {
			t.Errorf("%s: got %q, want %q", what, f.Next, want)
		}
	}
}

func TestAVolumeOnTheControlPlaneBlocksOnlyItsReplacement(t *testing.T) {
	volume := withRun(RunInspection{NodeVolumes: []NodeVolume{{Name: "disk", Claim: "a/b", Nodes: []string{"i-cp"}}}})
	wantOutcome(t, volume, cluster.Hybrid, "")
	wantOutcome(t, volume, cluster.None, "blocker MU719: PersistentVolume disk of the claim a/b has its data on i-cp")
}

func TestTheOperatorCanAcceptTheLossOfAKeyOrOfAVolume(t *testing.T) {
	in := healthy()
	both(withRun(RunInspection{NodeVolumes: []NodeVolume{{Name: "cache", OnWorkers: true}, {Name: "ledger", OnWorkers: true}}}), withFields(t, kmsPlugin))(&in)
	until := in.Now.AddDate(0, 0, 1)
	blockers := CheckUpgrade(in, cluster.None, Acceptance{ID: "MU718", Until: until}, Acceptance{ID: "MU719", Subject: "cache", Until: until}).Blockers
	if len(blockers) != 1 || blockers[0].Subject != "ledger" {
		t.Errorf("the blockers are %q, want only the volume that was not accepted", Summaries(blockers, name))
	}
}
