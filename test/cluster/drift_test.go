//go:build kops && full

package cluster

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/lists"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// The operator does what Muster prints, once, and accepts only the changes for which Muster has said that it knows no fix. Each edit then
// survives a migration of the workers, a rollback, and a second migration, unless it was accepted or named as harmless.
func TestEditsByHandAreNamedOrSurvive(t *testing.T) {
	fixture.UseRealKops(t)
	t.Run("default", func(t *testing.T) {
		s := emptyAccount(t, "prod.k8s.local")
		s.createByKops(nil, "--node-count=2")
		s.migrateWithEdits(slices.Concat(editsOfAnyCluster, editsOfTheAPIsNLB))
	})
	t.Run("loaded", func(t *testing.T) {
		s := emptyAccount(t, "prod.k8s.local")
		s.createByKops(map[string]string{"": "spec.clusterAutoscaler.enabled=true", workerGroup: "spec.warmPool.minSize=1,spec.warmPool.enableLifecycleHook=true"},
			"--node-count=2", "--topology=private", "--bastion", "--discovery-store="+stateStore+"/discovery", "--api-loadbalancer-class=classic")
		s.migrateWithEdits(slices.Concat(editsOfAnyCluster, editsOfTheLoadedCluster))
	})
}

// Nobody has changed this cluster by hand. Its Classic Load Balancer has a security group of the spec's, which also admits SSH.
func TestWhatTheMigrationItselfChangesIsNotCalledAnEdit(t *testing.T) {
	fixture.UseRealKops(t)
	s := emptyAccount(t, "prod.k8s.local")
	s.createByKops(nil, "--node-count=1", "--api-loadbalancer-class=classic", "--admin-access=10.0.0.0/8")
	s.call("ec2 CreateSecurityGroup GroupName=office GroupDescription=office VpcId={vpc/prod.k8s.local} " + named("security-group", "office"))
	for _, port := range []string{"22", "443"} {
		s.call("ec2 AuthorizeSecurityGroupIngress GroupId={security-group/office} IpProtocol=tcp CidrIp=203.0.113.0/24 FromPort=" + port + " ToPort=" + port)
	}
	s.call("kops edit cluster --set spec.api.loadBalancer.additionalSecurityGroups={security-group/office}")
	s.call("kops update cluster --create-kube-config=false --yes")

	// With this override, the NLB would get no targets.
	flags := []string{"--dry-run", "--lifecycle-overrides=AutoscalingGroup=ExistsAndWarnIfChanges"}
	_, blockers, _ := strings.Cut(s.migrateCommand(4, flags...), "BLOCKERS") // the command before them repeats the operator's own flag
	advised := printedOverrides.FindStringSubmatch(blockers)
	if advised == nil {
		t.Fatal("the refusal of the override has no flag")
	}
	flags = append(flags, "--lifecycle-overrides="+advised[1])
	refusal := s.migrateCommand(4, flags...)
	s.wantOutput(oneLine(refusal), "1 blocker", "MU753", "tcp port 22 from 203.0.113.0/24")
	s.followAdvice(refusal)
	s.migrateCommand(0, flags...)
	s.wantOutput(s.kopsBefore("get", "cluster", "--output=yaml"), "203.0.113.0/24")
}

var (
	printedFinding   = regexp.MustCompile(`(?m)^  MU75\d .*\n(?: {9}.*\n)*`)
	printedResource  = regexp.MustCompile(`\b[A-Z]\w+/[^\s,]*[^\s,:]`)
	printedEdit      = regexp.MustCompile(`(?m)^ +(\S*kops\S* edit .*)$`)
	printedOverrides = regexp.MustCompile(`--lifecycle-overrides\s+([\w=,]+)`)
)

// What Muster has said of an edit.
const (
	notNamed      = "not named"
	namedHarmless = "harmless"
	fixedByEdit   = "kops edit"
	fixedByFlag   = "override"
	withoutFix    = "no fix"
)

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

func adviceOf(finding string) string {
	switch {
	case printedEdit.MatchString(finding):
		return fixedByEdit
	case printedOverrides.MatchString(finding):
		return fixedByFlag
	case strings.Contains(oneLine(finding), "Muster knows no fix"):
		return withoutFix
	case strings.Contains(finding, "MU751"):
		return namedHarmless
	}
	return "advice that cannot be followed"
}

// followAdvice pastes the edits of a refusal. It returns the flags that it advises, and one that accepts the blockers without a fix.
func (s *setup) followAdvice(refusal string) (flags []string) {
	var pasted []string
	accepted := "accept:\n"
	for _, finding := range printedFinding.FindAllString(refusal, -1) {
		switch advice := adviceOf(finding); advice {
		case fixedByEdit:
			pasted = lists.Union(pasted, printedEdit.FindStringSubmatch(finding)[1:])
		case fixedByFlag:
			flags = lists.Union(flags, []string{"--lifecycle-overrides=" + printedOverrides.FindStringSubmatch(finding)[1]})
		case withoutFix:
			subjects, _, _ := strings.Cut(oneLine(finding), " would ")
			for _, subject := range printedResource.FindAllString(subjects, -1) {
				accepted += fmt.Sprintf("- {id: MU750, subject: %q, reason: there is no fix, until: 2999-01-01}\n", subject)
			}
		default:
			s.Errorf("%s:\n%s", advice, finding)
		}
	}
	for _, command := range pasted {
		s.typeLine(0, command)
	}
	write(s.T, filepath.Join(s.dir, "accept.yaml"), accepted)
	return append(flags, "--accept=accept.yaml")
}

func (s *setup) migrateWithEdits(edits []edit) {
	s.wantEveryKindEdited(edits)
	if untouched := s.migrateCommand(0, "--dry-run"); printedFinding.MatchString(untouched) {
		s.Error("the untouched cluster has a warning about a change")
	}
	for _, e := range edits {
		for _, line := range e.make {
			s.call(line)
		}
		if !s.isInPlace(e) {
			s.Errorf("%s, %s: the edit has no effect: %s", e.task, e.what, s.call(e.read))
		}
	}

	refusal := s.migrateCommand(4, "--dry-run")
	flags := s.followAdvice(refusal)
	ready := s.migrateCommand(0, append(flags, "--dry-run")...)
	s.wantOutput(ready, "Ready.")
	advice := lists.Map(edits, func(e edit) string { return s.adviceFor(e, printedFinding.FindAllString(refusal+ready, -1)) })
	if s.Failed() {
		s.FailNow()
	}

	undone := map[int]bool{}
	check := func(when, deleted string) {
		for n, e := range edits {
			if e.task == deleted {
				continue
			}
			if undone[n] = undone[n] || e.read == "" || !s.isInPlace(e); undone[n] && advice[n] != withoutFix && advice[n] != namedHarmless {
				s.Errorf("%s, %s (%s): it is gone after %s", e.task, e.what, advice[n], when)
			}
		}
	}
	s.migrateUntil("roll-control-plane", flags...)
	s.rollBack()
	check("the rollback", "")
	s.migrateAgainUntil("", flags...)
	check("the second migration", "ClassicLoadBalancer") // which its last step deletes
	s.nothingGossips()
	for n, e := range edits {
		fmt.Printf("edit | %s | %s | %s | %s | survives: %t\n", filepath.Base(s.Name()), e.task, e.what, advice[n], !undone[n])
	}
}

// adviceFor returns what the finding says that has the values of an edit.
func (s *setup) adviceFor(e edit, findings []string) string {
	if e.values == nil {
		return notNamed
	}
	values := lists.Map(e.values, s.expand)
	finding, named := lists.Find(findings, func(finding string) bool {
		return !slices.ContainsFunc(values, func(value string) bool { return !strings.Contains(oneLine(finding), value) })
	})
	if !named {
		s.Errorf("%s, %s: no finding has %q", e.task, e.what, values)
	}
	return adviceOf(finding)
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
