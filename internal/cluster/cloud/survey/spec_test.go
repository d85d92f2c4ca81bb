package survey

import (
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// Machines of one generation of the spec may be by two releases of kOps; machines of another one are outdated even if there is no
// newer one.
func TestOnOpenStackTheSpecDecidesWhatIsCurrent(t *testing.T) {
	boot := func(text string) []byte {
		return []byte("#!/bin/bash\ncat > conf/kube_env.yaml << '__EOF_KUBE_ENV'\nClusterName: a.k8s.local\n" + text + "\nInstanceGroupName: nodes\nInstanceGroupRole: Node\n__EOF_KUBE_ENV\n")
	}
	gossips, asks := boot("ConfigBase: s3://state/a.k8s.local"), boot("ConfigServer:\n  servers:\n  - https://10.0.0.1:3988/")
	for name, tt := range map[string]struct {
		spec   string
		second Machine
		want   []cloud.Generation
		known  bool // what the next one boots with
	}{
		"all of the spec's":         {"3", Machine{Fingerprint: "3-1", UserData: gossips}, []cloud.Generation{cloud.GenerationNew, cloud.GenerationNew}, true},
		"the spec is newer":         {"4", Machine{Fingerprint: "3-1", UserData: gossips}, []cloud.Generation{cloud.GenerationOld, cloud.GenerationOld}, false},
		"half by another kOps":      {"3", Machine{Fingerprint: "3-1", UserData: asks}, []cloud.Generation{cloud.GenerationOld, cloud.GenerationNew}, true},
		"half by a newer spec":      {"4", Machine{Fingerprint: "4-1", UserData: asks}, []cloud.Generation{cloud.GenerationOld, cloud.GenerationNew}, true},
		"by a spec that is no more": {"2", Machine{Fingerprint: "4-1", UserData: asks}, []cloud.Generation{cloud.GenerationOld, cloud.GenerationOld}, false},
	} {
		t.Run(name, func(t *testing.T) {
			s, _, cancel := Begin(t.Context(), "a.k8s.local", cluster.OpenStack)
			defer cancel()
			first := Machine{ID: "1", Group: "nodes", Fingerprint: "3-1", UserData: gossips}
			tt.second.ID, tt.second.Group, tt.second.Launched = "2", "nodes", first.Launched.AddDate(0, 0, 1)
			o := s.Finish(cloud.Observation{Groups: s.Groups([]Machine{first, tt.second}, "why")})
			ApplySpec(&cluster.Cluster{Groups: []cluster.Group{{Name: "nodes", Generation: "1"}}}, LastUpdate{Generation: tt.spec}, o)
			g := o.Groups[0]
			for i, want := range tt.want {
				if g.Instances[i].Generation != want {
					t.Errorf("machine %d is %s, want %s", i+1, g.Instances[i].Generation, want)
				}
				if old := want == cloud.GenerationOld; old != (g.Instances[i].Boot != nil) {
					t.Errorf("machine %d is %s and was launched with %+v", i+1, want, g.Instances[i].Boot)
				}
			}
			if (g.Template.Boot != nil) != tt.known || len(o.Gaps) == 0 != tt.known {
				t.Errorf("the next boots with %+v, gaps %v; known: %v", g.Template.Boot, o.Gaps, tt.known)
			}
		})
	}
}
