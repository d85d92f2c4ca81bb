package migratecmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/migrate/change"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/shell"
)

func TestTheOperatorsDecisionsStayOnTheScreenWithTheQuestion(t *testing.T) {
	account := runstate.Account{GivenUp: []runstate.Decision{{Subject: "ConfigMap/kube-system/cilium-config", Field: "data.mtu"}}}
	for _, subject := range []string{"shop/statefulset/ledger", "shop/deployment/thumbnails"} {
		given := change.Forecast{}.GivenUp(audit.Finding{ID: audit.DataOnNode, Subject: subject})
		given.Reason = "it is only a cache"
		account.GivenUp = append(account.GivenUp, given)
	}

	m := new(migration)
	m.accept = []string{"accept.yaml"}
	cautions := m.cautionsAboutDecisions(account)
	for range 12 {
		cautions = append(cautions, caution{severity: audit.High, text: strings.Repeat("A warning. ", 12)})
	}

	var above, screen strings.Builder
	p := newPrompt(strings.Repeat("PLAN\n", 10), cautions, 80, screenRows-2)
	p.printOmitted(&above)
	p.print(&screen)

	if !strings.Contains(screen.String(), "the migration makes 1 other change") || strings.Count(screen.String(), "\n") > screenRows-1 {
		t.Errorf("the screen lacks the decisions, or is too long:\n%s", &screen)
	}
	if !strings.Contains(above.String(), "ConfigMap/kube-system/cilium-config") {
		t.Errorf("nothing names what is given up:\n%s", &above)
	}

	const destruction = "The migration DESTROYS the data of shop/statefulset/ledger, the data of shop/deployment/thumbnails."
	if !strings.HasSuffix(strings.Join(strings.Fields(screen.String()), " "), destruction) || !strings.Contains(above.String(), "cache") {
		t.Errorf("the data is not the last thing before the question, or its reason is missing:\n%s%s", &above, &screen)
	}
}

func TestAQuestionAboutNodesSpeaksOfNodes(t *testing.T) {
	finding := audit.Finding{ID: "MU750", Subject: "NodeLabel/nodes/team=shop", Observed: "pods of Deployment shop/web need the label team=shop"}

	var screen strings.Builder
	printQuestion(&screen, 80, change.Question{Findings: []audit.Finding{finding}, CanChange: true, IsAboutNodes: true})
	if text := screen.String(); strings.Contains(text, "NodeLabel") || strings.Contains(text, "update") || !strings.Contains(text, "Replace the nodes") {
		t.Errorf("the question is:\n%s", text)
	}
}

func TestAllPodsWithoutAControllerAreOneQuestion(t *testing.T) {
	var blockers []audit.Finding
	for _, subject := range []string{"shop/pod/debug", "ci/pod/shell"} {
		blockers = append(blockers, audit.Finding{ID: audit.PodIsLost, Subject: subject, IsChoice: true})
	}

	questions := change.Forecast{}.Questions(blockers, shell.Target{})
	if len(questions) != 1 {
		t.Fatalf("got %d questions", len(questions))
	}

	var screen strings.Builder
	answers := printQuestion(&screen, 80, questions[0])
	if text := screen.String(); strings.Join(answers, " ") != "delete stop" || !strings.Contains(text, "ci/pod/shell") || strings.Contains(text, "update") {
		t.Errorf("the answers are %s, and the question is:\n%s", answers, text)
	}
}

// Whoever can write to the state store chooses the names of saved objects.
func TestEachCopyGetsAPrivateFileInsideTheDirectory(t *testing.T) {
	var saved []runner.SavedEdits
	for _, name := range []string{"a:b", "a-b", "../../outside", "..", strings.Repeat(":", 250), strings.Repeat(":", 251)} {
		c := addondiff.Copy{Object: addondiff.Object{"kind": "ClusterRole", "metadata": map[string]any{"name": name}}}
		saved = append(saved, runner.SavedEdits{Copies: []addondiff.Copy{c, c}})
	}

	dir := filepath.Join(t.TempDir(), "saved")
	if _, err := savedDir(dir).writeCopies(saved); err != nil {
		t.Fatal(err)
	}
	files, err := os.ReadDir(dir)
	if err != nil || len(files) != 2*len(saved) {
		t.Fatalf("the directory has %v, want %d files; %v", files, 2*len(saved), err)
	}
	for _, file := range files {
		if info, err := file.Info(); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("others can read %s: %v", file.Name(), err)
		}
	}
}
