//go:build kops && full

package cluster

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// mtuOfCilium is undone by kOps 1.36, since kubectl edit has added it.
var mtuOfCilium = addonEdit{object: "ConfigMap/cilium-config", command: editWith(`s/^data:/&\n  mtu: "1410"/`), holds: `"mtu": "1410"`}

// otherEditsToKeep have no field in the spec. kOps 1.35 undoes the last three again in a rollback.
var otherEditsToKeep = []addonEdit{
	{object: "Deployment/coredns", command: patchAs("kubectl-edit", inContainer("coredns", `"env":[{"name":"UPSTREAM","value":"`+secretValue+`"}]`)), holds: secretValue},
	{object: "Deployment/coredns", command: patchAs("kubectl-patch", `{"spec":{"template":{"spec":{"nodeSelector":{"pool":"system"}}}}}`), holds: `"pool"`},
	{object: "DaemonSet/kops-controller", command: `patch OBJECT --type json --patch '[{"op":"remove","path":"/spec/template/spec/priorityClassName"}]'`, holds: "!priorityClassName"},
	{object: "ClusterRole/system:coredns", command: `patch OBJECT --type json --patch '[{"op":"add","path":"/rules/-","value":{"apiGroups":[""],"resources":["nodes"],"verbs":["get"]}}]'`, holds: `"nodes"`},
}

var accountOfKeptMTU = regexp.MustCompile(`Kept in the cluster: .*data\.mtu of ConfigMap/kube-system/cilium-config.* can undo that`)

// The operator keeps the edits in a terminal and rolls back on another machine, and then keeps them with --accept and migrates.
func TestKeptEditsOfAddonsAreInPlaceThroughout(t *testing.T) {
	fixture.UseRealKops(t)
	s := emptyAccount(t, "prod.k8s.local")
	s.useClients()
	s.Setenv("PATH", os.Getenv("MUSTER_BIN")+":"+os.Getenv("PATH"))
	s.Setenv("XDG_CACHE_HOME", t.TempDir())
	s.realAddons = true
	s.createByKops(nil, "--node-count=1")
	s.applyAddons(os.Getenv("KOPS_BEFORE"))
	s.playChannels()

	edits := append([]addonEdit{mtuOfCilium}, otherEditsToKeep...)
	for _, e := range edits {
		s.kubectl(e.object, e.command)
	}
	s.wantAddonEdits(edits, true)
	oldImages := s.addonImages()
	launches := s.checkEditsAtEachLaunch(edits)

	s.answerEverything("keep")
	s.wantAddonEdits(edits, true)
	if s.addonImages() == oldImages || launches() == 0 {
		t.Fatalf("the migration has upgraded no add-on, or launched no worker (%d)", launches())
	}

	s.dir = t.TempDir()
	s.Setenv("HOME", t.TempDir())
	s.Setenv("XDG_CACHE_HOME", t.TempDir())
	rolledBack := s.do(0, "rollback", "--yes", "--kops-before", os.Getenv("KOPS_BEFORE"))
	s.wantAddonEdits(edits, true)
	if images := s.addonImages(); images != oldImages {
		t.Errorf("after the rollback, the add-ons have the images\n%s\nwant\n%s", images, oldImages)
	}

	// kOps leaves the MTU alone now that Muster has written it, so the operator makes that edit anew.
	s.kubectl(mtuOfCilium.object, `patch OBJECT --type json --patch '[{"op":"remove","path":"/data/mtu"}]'`)
	s.kubectl(mtuOfCilium.object, mtuOfCilium.command)
	s.wantOutput(oneLine(s.migrateCommand(4, "--dry-run")), "data.mtu", "accept this finding with keep: true")
	write(t, filepath.Join(s.dir, "accept.yaml"), "accept:\n- {id: MU750, keep: true, reason: the network needs them, until: 2999-01-01}\n")

	launchesBefore := launches()
	lastScreen := s.migrateAgainUntil("", "--accept=accept.yaml")
	s.wantAddonEdits(edits, true)
	if s.addonImages() == oldImages || launches() == launchesBefore {
		t.Error("the second migration has upgraded no add-on, or launched no worker")
	}

	for screen, text := range map[string]string{"rollback": rolledBack, "last screen": lastScreen, "report": s.do(0, "report", "cluster")} {
		text = oneLine(text)
		saysKept := accountOfKeptMTU.MatchString(text)
		if !saysKept || strings.Contains(text, "Given up") || strings.Contains(text, "Not restored") || strings.Contains(text, secretValue) {
			t.Errorf("the %s does not say that all edits were kept, or has a secret:\n%s", screen, text)
		}
	}
	s.wantSecretOnlyInPrivateFiles()
}

// checkEditsAtEachLaunch holds up each call that makes a group launch an instance, until it has checked that some edits are in place. The
// function that it returns counts those calls.
func (s *setup) checkEditsAtEachLaunch(edits []addonEdit) (launches func() int) {
	var mu sync.Mutex
	count := 0
	proxy := startDenyingAWS(s.T, s.aws, func(call string) bool {
		if slices.Contains([]string{"DetachInstances", "TerminateInstances", "TerminateInstanceInAutoScalingGroup"}, call) {
			mu.Lock()
			defer mu.Unlock()
			count++
			s.wantAddonEdits(edits, true)
		}
		return false
	})
	s.Setenv("AWS_ENDPOINT_URL", proxy.url)

	return func() int {
		mu.Lock()
		defer mu.Unlock()
		return count
	}
}
