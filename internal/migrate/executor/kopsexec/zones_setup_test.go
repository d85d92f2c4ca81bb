package kopsexec_test

import (
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// spreadControlPlane gives each of the three control-plane nodes an instance group and a zone of its own, as kops create cluster does.
// The machines must not have booted yet.
func (s *setup) spreadControlPlane(aws kopstest.FakeAWS) {
	s.t.Helper()
	s.editObject("instancegroup/"+controlPlaneGroup, "maxSize: 3\n  minSize: 2", "maxSize: 1\n  minSize: 1")

	spec, err := s.store.Get(s.t.Context(), store.Paths(s.name).Group(controlPlaneGroup))
	if err != nil {
		s.t.Fatal(err)
	}
	for _, letter := range zoneLetters[1:] {
		name := "control-plane-" + letter
		s.write(store.Paths(s.name).Group(name), []byte(strings.ReplaceAll(string(spec.Data), controlPlaneGroup, name)))
	}

	s.changeAWS(aws, func(st *kopstest.FakeState) {
		st.Groups[0].Size = 1
		for _, letter := range zoneLetters[1:] {
			g := st.Groups[0]
			g.Name, g.Zone = "control-plane-"+letter, "us-east-1"+letter
			g.ID, g.Versions = g.Name+".masters."+st.Cluster, []string{strings.ReplaceAll(g.Versions[0], controlPlaneGroup, g.Name)}
			st.Groups = append(st.Groups, g)
		}
	})

	// The groups' node configurations are missing until kOps renders them.
	update := []string{"update", "cluster", "--name", s.name, "--create-kube-config=false", "--yes"}
	if err := s.find("1.35.2").Run(s.t.Context(), update, func(string) {}); err != nil {
		s.t.Fatal(err)
	}

	s.changeAWS(aws, func(st *kopstest.FakeState) {
		instances := st.Instances // the control plane's are the first three
		for n, g := range st.Groups {
			if g.Role == cluster.RoleControlPlane {
				userData := g.Versions[len(g.Versions)-1]
				st.Groups[n].Versions = slices.Clone(g.Versions[len(g.Versions)-1:])
				instances[0].Group, instances[0].UserData = g.Name, userData
				instances = instances[1:]
			}
		}
	})
}

func (s *setup) changeAWS(aws kopstest.FakeAWS, change func(*kopstest.FakeState)) {
	s.t.Helper()

	err := aws.Change(s.t.Context(), func(st *kopstest.FakeState) error {
		change(st)
		return nil
	})
	if err != nil {
		s.t.Fatal(err)
	}
}
