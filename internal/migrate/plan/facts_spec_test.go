package plan

import (
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/migrate/plan/etcdpin"
)

func TestPinningEtcdIsNoChangeByOthers(t *testing.T) {
	const config, group = "kind: Cluster\nmetadata:\n  name: a.k8s.local\nspec:\n  etcdClusters:\n  - name: main\n", "---\nkind: InstanceGroup\n"
	pinned, err := etcdpin.Pin([]byte(config), map[string]string{"main": "3.6.11"})
	if err != nil {
		t.Fatal(err)
	}
	facts := func(config string) []Fact {
		all := Facts("a.k8s.local", []byte(config+group), "1.35.1", Stored{}, &cloud.Observation{})
		all[0].Content = "" // as in the journals of the first releases
		return all
	}
	if changed := Changed(facts(config), facts(string(pinned))); len(changed) > 0 {
		t.Errorf("the pin counts as a change: %q", changed)
	}
	if len(Changed(facts(config), facts(config+"    version: 3.6.11\n"))) == 0 {
		t.Error("a version that the operator sets does not count as a change")
	}
}

func TestAMigratedControlPlaneIsNotSaidToBootByGossip(t *testing.T) {
	seen := &cloud.Observation{Groups: []cloud.Group{{Name: "cp", Role: cluster.RoleControlPlane, Template: cloud.Template{Boot: &cloud.BootConfig{ConfigBase: "s3://state"}}}}}
	bootPath := func(none bool) Fact {
		all := Facts("a.k8s.local", nil, "1.36.2", Stored{Rendered: map[string]bool{"cp": none}}, seen)
		return all[slices.IndexFunc(all, func(f Fact) bool { return f.What == bootPathFact })]
	}
	// Earlier releases stored the value gossip in both cases, so the digest must not depend on it.
	if before, after := bootPath(false), bootPath(true); before.Value != "gossip" || after.Value != "state-store" || before.Digest != after.Digest {
		t.Errorf("the boot path is %+v with gossip, and %+v without", before, after)
	}
}
