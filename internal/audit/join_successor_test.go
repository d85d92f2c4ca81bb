package audit

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

func TestASuccessorIsCheckedAgainstItsOwnNodeup(t *testing.T) {
	launch := func(nodeup, ami string) func(*Input) {
		return func(in *Input) {
			template := &in.Cloud.Groups[0].Template
			template.Boot.KopsVersion, template.Image = nodeup, "ami-1"
			in.Inspection.Images = map[string]cloud.Image{"ami-1": {Name: ami}}
			in.Cloud.Roles[0].Policies["random"] = `{"Statement":{"Effect":"Allow","Action":"kms:GenerateRandom","Resource":"*"}}`
		}
	}
	for name, tc := range map[string]struct {
		change func(*Input)
		want   string
	}{
		"a supported image":          {launch("1.36.2", nobleAMI), ""},
		"an image that 1.36 dropped": {launch("1.36.2", focalAMI), "nodeup 1.36 does not run on Ubuntu 20.04"},
		"the same in a rollback":     {launch("1.35.2", focalAMI), ""},
		"a rollback without the permissions of 1.35": {
			both(launch("1.35.2", nobleAMI), func(in *Input) { delete(in.Cloud.Roles[0].Policies, "random") }), "does not allow kms:GenerateRandom",
		},
		"a deleted instance profile": {func(in *Input) {
			in.Cloud.Roles = in.Cloud.Roles[1:]
			in.Cloud.Gaps = []cloud.Gap{{What: cloud.GapPermissions, Subject: "masters", Why: "NoSuchEntity", Absent: true}}
		}, "instance profile masters"},
		"another node configuration": {func(in *Input) { in.Store.NodeConfigs[masters] = NodeConfig{Hash: "y"} }, "the launch template expects x"},
	} {
		in := healthy()
		tc.change(&in)
		if got := strings.Join(in.Successor(in.Cloud.Groups[0]).Problems, "; "); !strings.Contains(got, tc.want) || tc.want == "" && got != "" {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}
