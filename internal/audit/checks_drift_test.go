package audit

import (
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/lists"
)

func previewed(p Previews) change {
	return both(gossiping, func(in *Input) { in.Inspection.Previews = p })
}

func TestOnlyHarmfulDriftBlocksAndItCanBeAccepted(t *testing.T) {
	in := healthy()
	previewed(Previews{Drift: []Drift{
		{Resource: "SecurityGroupRule/ssh", Text: "an update would open port 22", Fix: "close it in the spec"},
		{Resource: "IAMRolePolicy/nodes", Text: "an update would remove a policy"},
		{Resource: "AutoscalingGroup/nodes", Text: "an update would raise MaxSize", Harmless: true},
	}})(&in)
	accepted := Acceptance{ID: harmfulDrift, Subject: "IAMRolePolicy/nodes", Reason: "no pod needs it", Until: in.Now.AddDate(0, 0, 1)}
	blockers := slices.DeleteFunc(CheckUpgrade(in, cluster.None, accepted).Blockers, func(f Finding) bool { return !strings.HasPrefix(f.ID, "MU75") })
	if len(blockers) != 1 || blockers[0].Subject != "SecurityGroupRule/ssh" || blockers[0].Next != "close it in the spec" {
		t.Errorf("the blockers are %+v", blockers)
	}
	if !slices.ContainsFunc(Run(in, nil).Warnings(), func(f Finding) bool { return f.Subject == "AutoscalingGroup/nodes" }) {
		t.Error("the harmless change is no warning")
	}
}

func TestAMirrorThatLacksFilesIsToldWhichKopsCopiesThem(t *testing.T) {
	in := healthy()
	previewed(Previews{KopsBinary: "/opt/kops-1.36", KopsVersion: "1.36.2", Refusal: `you might have not staged your files correctly, please execute 'kops get assets --copy'`})(&in)
	f, _ := lists.Find(Run(in, nil).Blockers(), Finding.IsKopsRefusal)
	if !strings.Contains(f.Next, "/opt/kops-1.36 get assets") || !strings.HasSuffix(f.Next, "--copy") {
		t.Errorf("the fix is %q", f.Next)
	}
}

func TestSettingsThatKopsCannotKeepInALaunchTemplateBlock(t *testing.T) {
	in := healthy()
	gossiping(&in)
	nodes(&in).Template.NotOfKops = []string{"MetadataOptions.InstanceMetadataTags enabled"}
	if !slices.ContainsFunc(Run(in, nil).Blockers(), func(f Finding) bool { return strings.Contains(f.Observed, "InstanceMetadataTags enabled -> nothing") }) {
		t.Errorf("the findings are %v", ids(Run(in, nil)))
	}
}
