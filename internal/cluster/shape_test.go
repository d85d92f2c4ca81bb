package cluster

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/kops"
)

func TestWhatKopsIgnoresOrCannotReadIsNamed(t *testing.T) {
	const name = "  name: atlas.k8s.local\n"
	for more, want := range map[string]string{
		"  sshAccess: 10.0.0.0/8":                  "kOps cannot read spec.sshAccess; write a list there",
		"  sshAccess: [{cidr: a}]":                 "kOps cannot read spec.sshAccess[0]; write text there",
		"  topology: {dns: None}":                  "kOps cannot read spec.topology.dns; write a mapping there",
		"  kubernetesVersion: 1.34":                "kOps cannot read spec.kubernetesVersion; write text in quotes there",
		"  cloudLabels: {backup: yes}":             "kOps cannot read spec.cloudLabels.backup; write text in quotes there",
		"  kubelet: {maxPods: many}":               "kOps cannot read spec.kubelet.maxPods; write a number there",
		"  iam: {legacy: 'no'}":                    "kOps cannot read spec.iam.legacy; write true or false there",
		"  iam: {<<: {legasy: true}}":              "kOps has no field spec.iam.legasy; did you mean legacy?",
		"topology: {dns: {type: None}}":            "kOps has no field topology; did you mean spec.topology?",
		name + "  lables: {a: b}":                  "kOps has no field metadata.lables; did you mean labels?",
		"  cloudLabels: {a: 'yes', b: 2020-01-01}": "",
		"  iam: {legacy: no}":                      "",
		"  rollingUpdate: {maxSurge: 1}":           "",
		"  rollingUpdate: {maxSurge: 10%}":         "",
		"defaults: &defaults {a: b}":               "",
	} {
		doc := clusterDoc + more + "\n"
		if strings.HasPrefix(more, name) {
			doc = strings.Replace(clusterDoc, name, more+"\n", 1)
		}
		got := ""
		for _, u := range mustParse(t, docs(doc, controlPlaneDoc, nodesDoc)).Unknown {
			got += u.SpecError().Msg
		}
		if got != want {
			t.Errorf("%s: got %q; want %q", more, got, want)
		}
	}
}

func TestNoneInAFieldThatKopsIgnoresIsIgnored(t *testing.T) {
	c := mustParse(t, docs(clusterDoc+"  networking: {topology: {dns: {type: None}}}\n", controlPlaneDoc, nodesDoc))
	if got := c.DNSMode(kops.Release135); got != Gossip || len(c.Unknown) != 1 {
		t.Errorf("the cluster is %s with the unknown fields %v; want gossip, and the field named", got, c.Unknown)
	}
}
