//go:build kops

package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/testing/ptytest"
)

// newMigrateSetup is newSetup on a machine that has kOps 1.36 in PATH, and the sample's kOps in Muster's cache.
func newMigrateSetup(t *testing.T, sample string) *setup {
	s := newSetup(t, sample)
	s.provideOldKops()
	return s
}

// provideOldKops puts muster into PATH, and a fake of the cluster's own kOps into its cache.
func (s *setup) provideOldKops() {
	t := s.T
	cache := t.TempDir()
	s.Setenv("XDG_CACHE_HOME", cache)
	s.Setenv("MUSTER_KOPS_MIRROR", "http://"+s.aws) // which has no kOps
	s.Setenv("PATH", os.Getenv("MUSTER_BIN")+":"+os.Getenv("PATH"))
	version := s.observe().Version
	old := filepath.Join(cache, "muster", "kops", "kops-"+version)
	if err := os.MkdirAll(filepath.Dir(old), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(old, fmt.Appendf(nil, "#!/bin/sh\nMUSTER_KOPS_VERSION=%s exec kops \"$@\"\n", version), 0o755); err != nil {
		t.Fatal(err)
	}
}

func (s *setup) inTerminal(args ...string) *ptytest.Session {
	cmd := exec.Command(filepath.Join(os.Getenv("MUSTER_BIN"), "muster"), args...)
	cmd.Dir = s.dir
	return ptytest.Start(s.T, cmd)
}

// declineTheDirectWay answers the offer of kOps 1.37 with no, if it comes before a line that matches a pattern, and returns that line.
func declineTheDirectWay(term *ptytest.Session, pattern string) string {
	const offer = "Go straight to kOps"
	if line := term.Expect("^" + offer + "|" + pattern); !strings.HasPrefix(line, offer) {
		return line
	}

	term.Type("no\n")
	return term.Expect(pattern)
}

// confirmPlan types the cluster's name when muster migrate asks for it.
func (s *setup) confirmPlan(term *ptytest.Session) {
	declineTheDirectWay(term, `^Type the cluster's name`)
	term.Type(s.name + "\n")
}

// paste runs the last command in an output that matches a pattern, as it was printed, and returns what it prints.
func (s *setup) paste(code int, output, pattern string) string {
	s.Helper()
	found := regexp.MustCompile(pattern+".*").FindAllString(output, -1)
	if len(found) == 0 {
		s.Fatalf("no %q in:\n%s", pattern, output)
	}
	return s.typeLine(code, found[len(found)-1])
}

// typeLine runs a command line in a shell.
func (s *setup) typeLine(code int, line string) string {
	s.Helper()
	cmd := exec.CommandContext(s.Context(), "sh", "-c", line)
	cmd.Dir = s.dir
	out, _ := cmd.CombinedOutput()
	s.Logf("$ %s\n%s", line, out)
	if got := cmd.ProcessState.ExitCode(); got != code {
		s.Fatalf("exit code %d, want %d", got, code)
	}
	return string(out)
}

// A pipeline that only pastes what it is told migrates the cluster, and migrate and reconcile continue each other's run.
func TestMigrateInAPipeline(t *testing.T) {
	s := newMigrateSetup(t, "gossip-1.35")
	s.runDNSAndBackups()
	before := instances(s.observe().Cloud)
	s.onlyReads("migrate")
	readOnly := func(args ...string) func() *command {
		return func() *command { return s.muster([]string{"KUBECONFIG=" + s.kube.ReadOnly}, args...) }
	}
	s.wantExit(0, readOnly("migrate", "--dry-run"), "Not ready: the kubeconfig's user lacks permissions", "create on pods/eviction")
	s.wantExit(2, readOnly("migrate", "--yes"), "to drain nodes: patch on nodes; create on pods/eviction")
	s.do(0, "audit", "cluster", "--fail-on", "blocker")
	ready := s.do(0, "migrate", shortSoak)
	if steps := s.paste(0, ready, "muster migrate .* --dry-run"); !strings.Contains(steps, "--instance-group-roles=node") {
		t.Error("the dry run with -v lacks kOps's commands")
	}
	waits := s.paste(3, strings.TrimSpace(ready)+" "+strings.Join(quickly, " "), "muster migrate .* --yes")
	s.do(3, "migrate")
	s.do(3, "audit", "cluster", "--fail-on", "blocker")
	s.paste(0, s.do(0, "status"), "muster rollback ")
	s.paste(0, waits, "muster approve ")
	s.do(0, "migrate")
	s.typeLine(3, "muster reconcile cluster --yes")
	done := s.paste(0, s.paste(0, s.do(0, "status"), "muster approve "), "muster migrate ")
	s.paste(0, done, "muster report ")
	if again := s.do(0, "migrate", "-y"); !strings.HasPrefix(again, "Done: ") || !strings.Contains(done, again) {
		t.Error("the same command does not repeat the last screen")
	}
	s.wantReplaced(before, cluster.RoleNode)
	s.wantReplaced(before, cluster.RoleControlPlane)
	s.wantResultsTested()
	s.nothingGossips()
}

func TestMigrateAsksItsWayBackAndForth(t *testing.T) {
	s := newMigrateSetup(t, "gossip-1.35")
	s.deleteBackups()
	before := instances(s.observe().Cloud)
	for _, answer := range []string{ptytest.CtrlD, "no\n"} {
		term := s.inTerminal("migrate")
		declineTheDirectWay(term, "^Type the cluster's name")
		wantOneScreen(t, term.Lines(), "BEFORE YOU START", "etcd backup", "Every pod restarts")
		term.Type("yes\n")
		term.Expect(`^"yes" is not ` + s.name)
		term.Expect("^Type the cluster's name")
		term.Type(answer)
		term.WantExit(0)
	}
	s.do(2, "status") // there is no run
	first := s.do(0, "migrate")

	term := s.inTerminal(append([]string{"migrate"}, migrateQuickly...)...)
	s.confirmPlan(term)
	term.Expect(`^step +5/`) // after the temporary changes, so there is something to undo
	term.Type(ptytest.CtrlC)
	term.Expect(`^Interrupted: cleaning up`)
	term.WantExit(130)
	term = s.inTerminal("migrate")
	term.Answer(`^Continue\?`, "rollback")
	term.Answer(`^Type the cluster's name to roll back`, s.name)
	term.Expect(`^Rolled back\.`)
	term.WantExit(0)
	s.do(0, "audit", "cluster", "--fail-on", "blocker")
	if again := s.typeLine(0, "muster migrate"); !strings.Contains(again, "was rolled back by") {
		t.Error("a new plan does not mention the rollback")
	}
	s.paste(4, first, "muster migrate .* --yes") // which was printed for the run that has ended

	s.do(0, "plan", "cluster", shortSoak, "-o", "plan.yaml")
	s.do(3, slices.Concat([]string{"reconcile", "cluster", "--plan", "plan.yaml", "--yes"}, quickly)...)
	const approval = `^Replace the control plane\? \[yes/rollback/later\]`
	term = s.inTerminal("migrate", "--yes") // which approves nothing
	term.Answer(approval, "")
	term.Answer(`^Please answer`, "later")
	term.WantExit(3)

	term = s.inTerminal("migrate")
	term.Answer(approval, "y")
	term.Answer(`^Replace the control plane without a backup\?`, "no")
	term.WantExit(3)
	term = s.inTerminal("approve")
	term.Expect(`^To get a backup, `)
	term.Answer(`^Replace the control plane without a backup\?`, "no")
	term.WantExit(3)

	term = s.inTerminal("migrate")
	term.Answer(approval, "y")
	term.Answer(`^Replace the control plane without a backup\?`, "yes")
	term.Expect(`no rollback afterwards`)
	term.Answer(`^Delete old launch template versions\?`, "yes")
	term.Expect(`^Done: `)
	term.WantExit(0)
	wantOneScreenFrom(t, "Done: ", term.Lines())
	s.wantReplaced(before, cluster.RoleNode)
	s.wantReplaced(before, cluster.RoleControlPlane)
	s.nothingGossips()
}

// wantOneScreen checks that the plan and its question fit 80 columns and 24 rows, with some texts between them.
func wantOneScreen(t *testing.T, lines []string, texts ...string) {
	t.Helper()
	wantOneScreenFrom(t, "PLAN", lines, texts...)
}

// wantOneScreenFrom is [wantOneScreen] for the screen whose first line has a prefix.
func wantOneScreenFrom(t *testing.T, prefix string, lines []string, texts ...string) {
	t.Helper()
	at := slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, prefix) })
	if at < 0 || len(lines[at:]) > 24 || slices.ContainsFunc(lines[at:], func(line string) bool { return utf8.RuneCountInString(line) > ptytest.Columns }) {
		t.Fatalf("what begins with %q does not fit one screen:\n%s", prefix, strings.Join(lines, "\n"))
	}
	for _, text := range texts {
		if screen := strings.Join(lines[at:], "\n"); !strings.Contains(screen, text) {
			t.Errorf("the screen lacks %q:\n%s", text, screen)
		}
	}
}

func TestMigrateAsksWhereThereIsAChoice(t *testing.T) {
	t.Run("no load balancer", func(t *testing.T) {
		s := newMigrateSetup(t, "gossip-1.35-no-lb")
		s.wantOutput(s.do(4, "migrate"), "MU602", "--create-balancer")
		term := s.inTerminal("migrate", "--dry-run")
		term.Answer(`^Add one to the plan\?`, "yes")
		term.Expect(`create a load balancer`)
		term.Expect(`muster migrate .*--create-balancer`)
		term.WantExit(0)
	})
	t.Run("Terraform", func(t *testing.T) {
		s := newMigrateSetup(t, "gossip-1.35")
		s.pinLaunchTemplateVersions()
		s.wantExit(4, func() *command { return s.muster(nil, "migrate", "--yes") }, "--via terraform", "--via kops")
		if err := os.WriteFile(filepath.Join(s.dir, "kubernetes.tf"), nil, 0o644); err != nil {
			t.Fatal(err)
		}
		term := s.inTerminal("migrate", "--dry-run")
		term.Answer(`^Which tool`, "terraform")
		term.Answer(`^Type the directory`, ".")
		for strings.HasPrefix(term.Expect(`^Shall Muster run|--via terraform`), "Shall") { // once for each binary in PATH
			term.Type("no\n")
		}
		term.WantExit(0)
	})
	t.Run("None is only set", func(t *testing.T) {
		s := newMigrateSetup(t, "gossip-1.35")
		s.do(0, "edit", "cluster", "--set", "spec.topology.dns.type=None", "--yes")
		ready := s.do(0, "migrate")
		s.wantOutput(ready, "DNS mode gossip", "MU104", "gossip -> None")
		s.wantOutput(s.paste(0, ready, "muster trial "), "is a small copy of")
	})
}

// pinLaunchTemplateVersions sets the Auto Scaling groups as kOps's Terraform does.
func (s *setup) pinLaunchTemplateVersions() {
	c, err := config.LoadDefaultConfig(s.Context())
	if err != nil {
		s.Fatal(err)
	}
	for _, g := range s.observe().Cloud.Groups {
		if _, err := autoscaling.NewFromConfig(c).UpdateAutoScalingGroup(s.Context(), &autoscaling.UpdateAutoScalingGroupInput{
			AutoScalingGroupName: &g.ID, LaunchTemplate: &types.LaunchTemplateSpecification{LaunchTemplateId: &g.Template.ID, Version: &g.Template.Version},
		}); err != nil {
			s.Fatal(err)
		}
	}
}

func (s *setup) wantOutput(output string, texts ...string) {
	s.Helper()
	for _, text := range texts {
		if !strings.Contains(output, text) {
			s.Errorf("the output lacks %q", text)
		}
	}
}
