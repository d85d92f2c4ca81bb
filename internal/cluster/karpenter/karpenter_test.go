package karpenter_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster/karpenter"
)

func decode[T any](t *testing.T, text string) (value T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &value); err != nil {
		t.Fatal(err)
	}
	return value
}

func wantJSON(t *testing.T, got any, want string) {
	t.Helper()
	data, err := json.Marshal(got)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(decode[any](t, want), decode[any](t, string(data))); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestOnlyTheNodeupScriptIsReplaced(t *testing.T) {
	const old = "#!/bin/bash\nset -o errexit\n\nNODEUP_URL_AMD64=1.35\necho \"== nodeup node config done ==\"\n"
	next := strings.Replace(old, "1.35", "1.36", 1)
	const before, after = "--b\n\n#!/bin/bash\necho mine\n--b\n\n", "--b--\n"
	var class karpenter.NodeClass
	class.Spec.UserData = before + old + after
	if got, ok := class.WithScript(next); !ok || got != before+next+after || !class.HasScript(old) || class.HasScript(next) {
		t.Errorf("got %q, %v", got, ok)
	}
	for _, userData := range []string{"", "H4sIAAAA", old + old, old[12:], old[:40]} {
		class.Spec.UserData = userData
		if got, ok := class.WithScript(next); ok {
			t.Errorf("%q became %q", userData, got)
		}
	}
}

func TestResumingKeepsTheOperatorsBudgets(t *testing.T) {
	const own = `{"nodes": "0"}, {"nodes": "0", "reasons": ["Empty"]}`
	pool := decode[karpenter.NodePool](t, `{"metadata": {"resourceVersion": "7"}, "spec": {"disruption": {"budgets": [`+own+`]}}}`)
	const paused = `{"metadata": {"resourceVersion": "7", "annotations": {"muster.dev/disruption-paused": "true"}}, "spec": {"disruption": {"budgets": [` + own + `, {"nodes": "0"}]}}}`
	wantJSON(t, pool.PausePatch(), paused)
	wantJSON(t, decode[karpenter.NodePool](t, paused).ResumePatch(),
		`{"metadata": {"resourceVersion": "7", "annotations": {"muster.dev/disruption-paused": null}}, "spec": {"disruption": {"budgets": [`+own+`]}}}`)
}

func TestAReplacementCanTakeThePodsOfTheOldNode(t *testing.T) {
	pool := decode[karpenter.NodePool](t, `{"metadata": {"name": "own", "uid": "u", "annotations": {"karpenter.sh/nodepool-hash": "5", "other": "x"}},
		"spec": {"template": {"metadata": {"labels": {"team": "a"}}, "spec": {"nodeClassRef": {"name": "class"}, "taints": [{"key": "gpu"}], "requirements": []}}}}`)
	old := decode[karpenter.NodeClaim](t, `{"status": {"providerID": "aws:///us-east-1b/i-1"}, "metadata": {"labels": {"tier": "web",
		"node.kubernetes.io/instance-type": "m5.large", "topology.kubernetes.io/zone": "us-east-1b", "karpenter.sh/capacity-type": "spot"}},
		"spec": {"requirements": [{"key": "tier", "operator": "Exists", "minValues": 2}, {"key": "node.kubernetes.io/instance-type", "operator": "In", "values": ["m5.large", "c5.large"]}]}}`)
	got, err := pool.Replacement(old)
	if err != nil {
		t.Fatal(err)
	}
	wantJSON(t, got, `{"apiVersion": "karpenter.sh/v1", "kind": "NodeClaim",
		"metadata": {"name": "muster-i-1", "annotations": {"karpenter.sh/nodepool-hash": "5"},
			"labels": {"karpenter.sh/nodepool": "own", "karpenter.k8s.aws/ec2nodeclass": "class", "team": "a", "tier": "web"},
			"ownerReferences": [{"apiVersion": "karpenter.sh/v1", "kind": "NodePool", "name": "own", "uid": "u", "blockOwnerDeletion": true}]},
		"spec": {"nodeClassRef": {"name": "class"}, "taints": [{"key": "gpu"}], "requirements": [{"key": "tier", "operator": "Exists"},
			{"key": "node.kubernetes.io/instance-type", "operator": "In", "values": ["m5.large"]}, {"key": "topology.kubernetes.io/zone", "operator": "In", "values": ["us-east-1b"]}]}}`)
}
