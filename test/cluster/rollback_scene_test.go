package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
)

// script writes an executable shell script.
func (s *scene) script(name, text string) string {
	s.Helper()
	path := filepath.Join(s.TempDir(), name)
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"+text+"\n"), 0o700); err != nil {
		s.Fatal(err)
	}
	return path
}

// rollBack rolls back to the start of the plan.
func (s *scene) rollBack() {
	s.Helper()
	self, err := os.Executable()
	if err != nil {
		s.Fatal(err)
	}
	dir := s.TempDir()
	if err := os.Symlink(self, filepath.Join(dir, "kops")); err != nil {
		s.Fatal(err)
	}
	before := s.script("kops-1.35", fmt.Sprintf("MUSTER_KOPS_VERSION=1.35.2 exec %s/kops \"$@\"", dir))
	for range 3 {
		c := s.muster(nil, s.acting("rollback", "--kops-before", before)...)
		code := c.wait()
		if code == 0 {
			return
		}
		if !c.starved() {
			s.Fatalf("muster reconcile rollback exits %d", code)
		}
	}
	s.Fatal("this machine is too slow")
}

// wantTemporaryPolicy checks whether a role has a policy of muster's.
func (s *scene) wantTemporaryPolicy(want bool) {
	s.Helper()
	got := false
	for _, r := range s.observe().Cloud.Roles {
		for name := range r.Policies {
			got = got || strings.HasPrefix(name, "muster-")
		}
	}
	if got != want {
		s.Errorf("the policy for the workers' old way is there: %v; want %v", got, want)
	}
}

// gossipsAgain checks that the cluster is in its initial state.
func (s *scene) gossipsAgain() {
	s.Helper()
	seen := s.observe()
	for _, g := range seen.Cloud.Groups {
		if g.Role == cluster.RoleNode && bootconfig.Path(g.Template.Boot) != cloud.BootGossip {
			s.Errorf("%s boots by %s", g.Name, bootconfig.Path(g.Template.Boot))
		}
		for _, i := range g.Instances {
			if i.Generation != cloud.GenerationNew {
				s.Errorf("%s of %s is of generation %s", i.ID, g.Name, i.Generation)
			}
		}
	}
	s.wantTemporaryPolicy(false)
	s.checkKubernetes()
}
