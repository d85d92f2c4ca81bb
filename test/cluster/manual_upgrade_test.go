//go:build kops && full

package cluster

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// The operator has kept an edit of an add-on in the migration, and then types only what Muster prints.
func TestManualUpgradesRollsBackAndUpgradesAgain(t *testing.T) {
	fixture.UseRealKops(t)
	s := emptyAccount(t, "atlas.k8s.local")
	s.useClients()
	s.Setenv("PATH", strings.Join([]string{os.Getenv("MUSTER_BIN"), fixture.Env(t, "KOPS_BINARIES"), os.Getenv("PATH")}, ":"))
	s.Setenv("XDG_CACHE_HOME", t.TempDir())
	s.realAddons = true
	s.createByKops(nil, "--node-count=1")
	s.applyAddons(os.Getenv("KOPS_BEFORE"))
	s.playChannels()

	edits := []addonEdit{otherEditsToKeep[1], otherEditsToKeep[3]}
	for _, e := range edits {
		s.kubectl(e.object, e.command)
	}
	write(t, filepath.Join(s.dir, "accept.yaml"), "accept:\n- {id: MU750, keep: true, reason: CoreDNS needs them, until: 2999-01-01}\n")

	s.migrateCommand(3, "--yes", "--accept=accept.yaml")
	s.approveTheControlPlane()
	upgrade := s.findUpgradeCommand(s.approveTheCleanup("--accept=accept.yaml"))
	migratedBy, migratedImages := s.observe().Version, s.addonImages()
	launches := s.checkEditsAtEachLaunch(edits)

	s.wantOutput(s.typeLine(4, "muster migrate atlas.k8s.local --to-kops 1.37"), "coredns", "keep: true")

	before := instances(s.observe().Cloud)
	s.typeLine(3, upgrade+" --yes "+shortSoak)
	s.approveTheControlPlane()
	s.wantAllReplacedBy("1.37", before)
	if s.addonImages() == migratedImages {
		t.Error("the upgrade has changed no add-on")
	}

	before = instances(s.observe().Cloud)
	s.wantOutput(s.do(0, "rollback", "--yes"), "Rolled back")
	s.wantAllReplacedBy(migratedBy, before)
	s.wantAddonEdits(edits, true)
	s.wantNothingToDo(s.kops)
	if images := s.addonImages(); images != migratedImages {
		t.Errorf("after the rollback, the add-ons have the images\n%s\nwant\n%s", images, migratedImages)
	}

	before = instances(s.observe().Cloud)
	upgrade = s.findUpgradeCommand(s.migrateCommand(0, "--accept=accept.yaml"))
	run := s.newRunFlag(s.typeLine(4, upgrade+" --yes "+shortSoak))
	s.typeLine(3, upgrade+" --yes "+shortSoak+" "+run)
	s.approveTheControlPlane()
	s.wantOutput(oneLine(s.approveTheCleanup()), "uses DNS mode None with kOps 1.37", "The upgrade replaced 2 nodes")
	s.wantAllReplacedBy("1.37", before)
	s.wantAddonEdits(edits, true)
	if launches() == 0 {
		t.Error("no launch was checked for the edits")
	}

	s.Setenv("KOPS", filepath.Join(os.Getenv("KOPS_BINARIES"), "kops-1.37"))
	s.wantNothingToDo(s.kops)
}

// findUpgradeCommand returns the command for the upgrade on a last screen.
func (s *setup) findUpgradeCommand(screen string) string {
	s.Helper()
	command := regexp.MustCompile(`\bmuster migrate .*--to-kops 1\.37.*`).FindString(strings.ReplaceAll(screen, "\\\n", ""))
	if command == "" || strings.Contains(screen, "kops reconcile") {
		s.Fatalf("the last screen does not lead to Muster's upgrade:\n%s", screen)
	}
	return command
}

// approveTheControlPlane continues a run from its first approval to its second.
func (s *setup) approveTheControlPlane() {
	s.Helper()
	s.do(0, "approve")
	s.do(3, "migrate", "--yes")
}

// approveTheCleanup continues a run from its second approval, and returns its last screen.
func (s *setup) approveTheCleanup(flags ...string) string {
	s.Helper()
	s.do(0, "approve")
	return s.do(0, slices.Concat([]string{"migrate", "--yes"}, quickly, flags)...)
}

// wantAllReplacedBy checks that no earlier instance is left, and that a version or release of kOps has configured the new ones.
func (s *setup) wantAllReplacedBy(version string, before map[string][]string) {
	s.Helper()
	s.wantReplaced(before, cluster.RoleNode)
	s.wantReplaced(before, cluster.RoleControlPlane)

	for _, g := range s.observe().Cloud.Groups {
		for _, i := range g.Living() {
			if got := kopstest.UserData(g, i).KopsVersion; !strings.HasPrefix(got, version) {
				s.Errorf("kOps %s has configured %s, want %s", got, i.ID, version)
			}
		}
	}
}
