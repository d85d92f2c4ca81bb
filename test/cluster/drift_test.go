//go:build kops && full

package cluster

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// Each edit is named with its values before the migration is ready, or it survives a migration to the canary, a rollback, and a second
// migration. The fixes that Muster prints are pasted, and what is left after them is accepted.
func TestEditsByHandAreNamedOrSurvive(t *testing.T) {
	fixture.UseRealKops(t)
	t.Run("default", func(t *testing.T) {
		s := emptyAccount(t, "prod.k8s.local")
		s.createByKops(nil, "--node-count=2")
		s.migrateWithEdits(editsOfAnyCluster)
	})
	t.Run("loaded", func(t *testing.T) {
		s := emptyAccount(t, "prod.k8s.local")
		s.createByKops(map[string]string{"": "spec.clusterAutoscaler.enabled=true", workerGroup: "spec.warmPool.minSize=1,spec.warmPool.enableLifecycleHook=true"},
			"--node-count=2", "--topology=private", "--bastion", "--discovery-store="+stateStore+"/discovery")
		s.migrateWithEdits(slices.Concat(editsOfAnyCluster, editsOfTheLoadedCluster))
	})
}

// printedFix is a command that puts today's state into the spec.
var printedFix = regexp.MustCompile(`(?m)^ +(\S*kops\S* edit .*)$`)

func (s *setup) migrateWithEdits(edits []edit) {
	s.wantEveryKindEdited(edits)
	s.migrateCommand(0, "--dry-run") // no false alarm
	for _, e := range edits {
		for _, line := range e.make {
			s.call(line)
		}
		if !s.isInPlace(e) {
			s.Errorf("%s, %s: the edit has no effect: %s", e.task, e.what, s.call(e.read))
		}
	}

	refusal := s.migrateCommand(4, "--dry-run")
	for _, fix := range printedFix.FindAllStringSubmatch(refusal, -1) {
		s.typeLine(0, fix[1])
	}
	accept := filepath.Join(s.dir, "accept.yaml")
	write(s.T, accept, "accept:\n- {id: MU750, reason: the test has read them, until: 2999-01-01}\n")
	said := strings.Join(strings.Fields(refusal+s.migrateCommand(0, "--dry-run", "--accept", accept)), " ")
	for _, e := range edits {
		for _, value := range e.values {
			if !strings.Contains(said, s.expand(value)) {
				s.Errorf("%s, %s: Muster does not say %q", e.task, e.what, s.expand(value))
			}
		}
	}
	if s.Failed() {
		s.FailNow()
	}

	undone := map[int]bool{}
	check := func(when string) {
		for n, e := range edits {
			if undone[n] = undone[n] || e.read == "" || !s.isInPlace(e); undone[n] && e.values == nil {
				s.Errorf("%s, %s: it was not named, and is gone after %s", e.task, e.what, when)
			}
		}
	}
	s.migrateCommand(3, "--yes", "--accept", accept)
	s.rollBack()
	check("the rollback")
	s.migrateToTheEnd("--accept", accept)
	check("the second migration")
	s.nothingGossips()
	for n, e := range edits {
		fmt.Printf("edit | %s | %s | %s | named: %t | survives: %t\n", filepath.Base(s.Name()), e.task, e.what, e.values != nil, !undone[n])
	}
}

func (s *setup) isInPlace(e edit) bool {
	return e.read == "" || regexp.MustCompile(s.expand(e.holds)).MatchString(s.call(e.read))
}

// wantEveryKindEdited asks kOps which types of resources it would create for the cluster under another name.
func (s *setup) wantEveryKindEdited(edits []edit) {
	manifest := s.kopsBefore("get", "all", "--output=yaml")
	file := filepath.Join(s.TempDir(), "twin.yaml")
	write(s.T, file, strings.ReplaceAll(manifest[strings.Index(manifest, "apiVersion:"):], s.name, "twin.k8s.local"))
	s.kopsBefore("create", "--filename", file, "--name=twin.k8s.local")
	for _, m := range regexp.MustCompile(`(?m)^  (\w+)/`).FindAllStringSubmatch(s.kopsBefore("update", "cluster", "--name=twin.k8s.local"), -1) {
		if !slices.ContainsFunc(edits, func(e edit) bool { return e.task == m[1] }) {
			s.Errorf("no edit changes a resource of the type %s", m[1])
		}
	}
}
