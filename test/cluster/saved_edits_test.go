//go:build kops && full

package cluster

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

const savedEditsCommand = "muster reconcile saved-edits "

// editsToRestore are all undone by kOps 1.36, and then made again.
var editsToRestore = []addonEdit{
	{object: "ConfigMap/cilium-config", command: editWith(`s/^data:/&\n  mtu: "1410"/`), holds: "1410"},
	{object: "ConfigMap/coredns", command: editWith(`s/^    \.:53 {/    corp.example.com:53 {\n      forward . 10.9.0.53\n    }\n&/`), holds: `corp\.example\.com`},
	{object: "Deployment/coredns", command: patchAs("kubectl-edit", inContainer("coredns", `"env":[{"name":"UPSTREAM","value":"`+secretValue+`"}]`)), holds: secretValue},
	{object: "Deployment/coredns", command: "set resources OBJECT --limits memory=0.5Gi", holds: "512Mi"},
	{object: "DaemonSet/kops-controller", command: `patch OBJECT --type json --patch '[{"op":"remove","path":"/spec/template/spec/priorityClassName"}]'`, holds: "!priorityClassName"},
	{object: "Deployment/aws-node-termination-handler", command: "set env OBJECT LOG_LEVEL=debug", holds: `"debug"`},
	{object: "ClusterRole/system:coredns", command: `patch OBJECT --type json --patch '[{"op":"add","path":"/rules/-","value":{"apiGroups":[""],"resources":["nodes"],"verbs":["get"]}}]'`, holds: `"nodes"`},
	{object: "Service/metrics", command: "expose deployment aws-node-termination-handler --name metrics --port 8085", holds: "8085"},
}

// editsToLeaveOut would downgrade an add-on, or bring back one that the migration removes.
var editsToLeaveOut = []addonEdit{
	{object: "Deployment/coredns", command: "set image OBJECT coredns=registry.k8s.io/coredns/coredns:v1.11.1", holds: `v1\.11\.1`},
	{object: "Deployment/dns-controller", command: editWith("s/--watch-ingress=false/--watch-ingress=true/"), holds: "watch-ingress=true"},
}

func TestEditsThatWereGivenUpAreRestoredOnAnotherMachine(t *testing.T) {
	fixture.UseRealKops(t)
	s := emptyAccount(t, "prod.k8s.local")
	s.useClients()
	s.Setenv("PATH", os.Getenv("MUSTER_BIN")+":"+os.Getenv("PATH"))
	s.Setenv("XDG_CACHE_HOME", t.TempDir())
	s.realAddons = true
	s.createByKops(nil, "--node-count=1")
	s.applyAddons(os.Getenv("KOPS_BEFORE"))
	s.playChannels()

	edits := slices.Concat(editsToRestore, editsToLeaveOut)
	for _, e := range edits {
		s.kubectl(e.object, e.command)
	}
	s.wantAddonEdits(edits, true)
	oldImages := s.addonImages()

	approval := s.answerEverything("change")
	s.wantOutput(approval, savedEditsCommand)
	lastScreen := s.approveEverything()
	s.wantAddonEdits(edits, false)
	upgradedImages := s.addonImages()
	if upgradedImages == oldImages {
		t.Fatal("the migration has upgraded no add-on")
	}

	// The other machine has the credentials for AWS and a kubeconfig, and nothing else.
	s.dir = t.TempDir()
	s.Setenv("HOME", t.TempDir())
	s.Setenv("XDG_CACHE_HOME", t.TempDir())
	s.do(0, "report", "cluster", "-o", "report.html")
	for screen, text := range map[string]string{
		"last screen": lastScreen, "report": s.do(0, "report", "cluster"),
		"report as JSON": s.do(0, "report", "cluster", "-o", "json"), "report as HTML": s.typeLine(0, "cat report.html"),
	} {
		if !strings.Contains(text, "kube-system/cilium-config") || !strings.Contains(text, savedEditsCommand) || strings.Contains(text, secretValue) {
			t.Errorf("the %s lacks what was given up or the command, or has a secret:\n%s", screen, text)
		}
	}

	s.wantOutput(s.typeLine(1, "KUBECONFIG=/dev/null "+savedEditsCommand), "Wrote 8 saved objects", "the cluster could not be read")
	instructions := s.paste(0, lastScreen, savedEditsCommand)
	for _, command := range printedKubectl.FindAllStringSubmatch(instructions, -1) {
		s.typeLine(0, command[1])
	}
	s.wantAddonEdits(editsToRestore, true)
	s.wantAddonEdits(editsToLeaveOut, false)
	if images := s.addonImages(); images != upgradedImages {
		t.Errorf("the add-ons have the images\n%s\nwant those of the migration:\n%s", images, upgradedImages)
	}

	s.wantOutput(oneLine(instructions), "Left out: containers[coredns].image", "Deployment/kube-system/dns-controller ! Left out: all edits")
	s.wantOutput(s.typeLine(0, "cat saved-edits-*/*dns-controller.yaml"), "--watch-ingress=true")
	if again := s.paste(0, lastScreen, savedEditsCommand); printedKubectl.MatchString(again) {
		t.Error("Muster asks to restore an edit twice")
	}
	s.wantSecretOnlyInPrivateFiles()
}

// answerEverything gives one answer to every question, starts the migration, and returns the screen of its first approval.
func (s *setup) answerEverything(answer string) string {
	term := s.inTerminal(slices.Concat([]string{"migrate", "--kops-before", os.Getenv("KOPS_BEFORE")}, migrateQuickly)...)
	for !strings.HasPrefix(declineTheDirectWay(term, `^What shall Muster do|^Type the cluster's name`), "Type") {
		term.Type(answer + "\n")
	}
	wantOneScreen(s.T, term.Lines(), "As you have decided")
	term.Type(s.name + "\n")

	term.Expect(`/later\]$`)
	lines := term.Lines()
	wantOneScreenFrom(s.T, s.name+": Waiting for approval", lines)
	term.Type("later\n")
	term.WantExit(3)

	s.Log(term.String())
	return strings.Join(lines[len(lines)-24:], "\n")
}

// approveEverything continues a migration in a terminal, and returns its last screen.
func (s *setup) approveEverything() string {
	term := s.inTerminal(slices.Concat([]string{"migrate"}, quickly)...)
	for !strings.HasPrefix(term.Expect(`/later\]$|^Done: `), "Done: ") {
		term.Type("yes\n")
	}
	term.WantExit(0)

	s.Log(term.String())
	wantOneScreenFrom(s.T, "Done: ", term.Lines())

	_, lastScreen, _ := strings.Cut(term.String(), "\nDone: ")
	return strings.ReplaceAll(lastScreen, "\\\n", "") // as a shell joins the lines of a command
}

func (s *setup) wantAddonEdits(edits []addonEdit, inPlace bool) {
	s.Helper()
	for _, e := range edits {
		if s.addonEditIsInPlace(e) != inPlace {
			s.Errorf("%s, %s: the edit is in place: %t, want %t", e.object, e.holds, !inPlace, inPlace)
		}
	}
}

func (s *setup) addonImages() string {
	return s.kubectl("deployments,daemonsets", "get OBJECT --output jsonpath='{..image}'")
}

// wantSecretOnlyInPrivateFiles looks for the secret value in the state store, and in the working directory.
func (s *setup) wantSecretOnlyInPrivateFiles() {
	keys, err := s.store.List(s.Context(), s.name)
	if err != nil {
		s.Fatal(err)
	}
	for _, key := range keys {
		object, err := s.store.Get(s.Context(), key)
		isPrivate := regexp.MustCompile(`/backups/muster/runs/\w+/secrets/`).MatchString(key)
		if err != nil || bytes.Contains(object.Data, []byte(secretValue)) && !isPrivate {
			s.Errorf("%s has the secret value; %v", key, err)
		}
	}

	files, _ := filepath.Glob(filepath.Join(s.dir, "saved-edits-*", "*"))
	for _, file := range files {
		if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
			s.Errorf("others can read %s: %v", file, err)
		}
	}
}

// playChannels does what a control-plane node does until the test ends: it applies the add-ons whenever an update has changed them. It also
// reports each Deployment as rolled out, since no add-on has pods here.
func (s *setup) playChannels() {
	ctx, stop := context.WithCancel(s.Context())
	var running sync.WaitGroup
	s.Cleanup(func() { stop(); running.Wait() })

	key, kops := store.Paths(s.name).BootstrapChannel(), os.Getenv("KOPS")
	applied, err := s.store.Get(ctx, key)
	if err != nil {
		s.Fatal(err)
	}

	running.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(time.Second) {
			s.reportRollouts(ctx)
			channel, err := s.store.Get(ctx, key)
			if err != nil || bytes.Equal(channel.Data, applied.Data) {
				continue
			}

			out, err := exec.CommandContext(ctx, kops, "toolbox", "addons", "apply", store.Where(s.store, key), "--yes").CombinedOutput()
			if err == nil {
				applied = channel
			} else {
				s.Logf("kOps will apply the add-ons again: %v\n%s", err, out[max(0, len(out)-1000):])
			}
		}
	})
}

// reportRollouts ignores errors, since it is called again. The booter reports on dns-controller.
func (s *setup) reportRollouts(ctx context.Context) {
	deployments := s.kube.Client.AppsV1().Deployments(metav1.NamespaceSystem)
	list, err := deployments.List(ctx, metav1.ListOptions{})
	if err != nil {
		return
	}

	for _, d := range list.Items {
		if n := *d.Spec.Replicas; d.Name != "dns-controller" && d.Status.ObservedGeneration != d.Generation {
			d.Status = appsv1.DeploymentStatus{ObservedGeneration: d.Generation, Replicas: n, UpdatedReplicas: n, ReadyReplicas: n, AvailableReplicas: n}
			_, _ = deployments.UpdateStatus(ctx, &d, metav1.UpdateOptions{})
		}
	}
}
