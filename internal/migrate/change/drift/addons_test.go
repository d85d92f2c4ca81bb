package drift

import (
	"fmt"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
)

func TestALostEditHasItsValuesAndItsFieldButNoSecret(t *testing.T) {
	const corefile, secret = ".:53 {\n    errors\n    forward . /etc/resolv.conf\n}\n", "hunter2"
	inContainer := func(name string, below ...string) addondiff.Path {
		return append(addondiff.Path{"spec", "template", "spec", "containers", "[" + name + "]"}, below...)
	}
	for _, c := range []struct {
		kind        string
		path        addondiff.Path
		today, next any
		text, edit  string
	}{
		{"ConfigMap", addondiff.Path{"data", "Corefile"}, strings.Replace(corefile, "/etc/resolv.conf", "10.0.0.2", 1), corefile,
			`"forward . 10.0.0.2" -> "forward . /etc/resolv.conf"`, "spec.kubeDNS.externalCoreFile="},
		{"ConfigMap", addondiff.Path{"data", "Corefile"}, corefile + "password " + secret + "\n", corefile, "password (not shown)", ""},
		{"Deployment", inContainer("coredns", "resources", "limits", "memory"), "1Gi", "170Mi", "1Gi -> 170Mi", "spec.kubeDNS.memoryLimit=1Gi"},
		{"Deployment", inContainer("cluster-autoscaler", "command"), []any{"--expander=priority"}, []any{"--expander=random"},
			"--expander=priority -> --expander=random", "spec.clusterAutoscaler.expander=priority"},
		{"Deployment", inContainer("cluster-autoscaler", "command"), []any{"--token=" + secret}, nil, "--token=(not shown)", ""},
		{"DaemonSet", inContainer("aws-node", "env", "[WARM_IP_TARGET]", "value"), "5", "1", "5 -> 1", "spec.networking.amazonVPC.env=WARM_IP_TARGET=5"},
		{"DaemonSet", inContainer("aws-node", "env", "[API_TOKEN]"), map[string]any{"name": "API_TOKEN", "value": secret}, nil, "API_TOKEN", ""},
		{"Deployment", addondiff.Path{"metadata", "annotations", "note"}, secret, nil, "(not shown) -> nothing", ""},
		{"Secret", addondiff.Path{"data", "port"}, secret, "1", "(not shown)", ""},
	} {
		id := addondiff.ID{Kind: c.kind, Namespace: "kube-system", Name: "coredns"}
		change := changeOfAddon(addondiff.Edit{Object: id, Path: c.path, Today: c.today, Next: c.next, Original: c.next})
		if !change.Blocks() || !strings.Contains(change.Text, c.text) || strings.Contains(fmt.Sprint(change.Text, change.Resource), secret) {
			t.Errorf("%s: got %q, want %q", c.path, change.Text, c.text)
		}
		testCluster(t).wantEdit(t, change, preview.Result{}, c.edit)
	}
}
