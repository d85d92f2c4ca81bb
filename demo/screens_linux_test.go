package main

import (
	"regexp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/muster-dev/muster/internal/testing/ptytest"
)

// agreeUntil presses Enter and answers yes until a line matches a pattern. It declines the direct way.
func agreeUntil(term *ptytest.Session, pattern string) {
	for {
		switch line := term.Expect(pattern + `|^Press Enter|\[yes(/\w+)+\]$`); {
		case regexp.MustCompile(pattern).MatchString(line):
			return
		case strings.HasPrefix(line, "Press Enter"):
			term.Type("\n")
		case regexp.MustCompile(aboutTheDirectWay).MatchString(line):
			term.Type("no\n")
		default:
			term.Type("yes\n")
		}
	}
}

// wantOnScreen checks that the last 24 of some rows fit 80 columns, and match patterns in their order.
func wantOnScreen(t *testing.T, rows []string, patterns ...string) {
	t.Helper()
	rows = rows[max(len(rows)-ptytest.Rows, 0):]
	screen := strings.Join(rows, "\n")
	for _, row := range rows {
		if utf8.RuneCountInString(row) > ptytest.Columns {
			t.Errorf("this row is too wide: %s", row)
		}
	}
	if !regexp.MustCompile(`(?ms)` + strings.Join(patterns, ".*")).MatchString(screen) {
		t.Errorf("the screen does not match %q:\n%s", patterns, screen)
	}
}

// rowsBefore returns a terminal's rows above the last one that begins with a prefix.
func rowsBefore(term *ptytest.Session, prefix string) []string {
	text := term.String()
	return strings.Split(text[:max(strings.LastIndex(text, "\n"+prefix), 0)], "\n")
}

const (
	toStart        = `^Type the cluster's name to start, or "no" to cancel:`
	aboutAChange   = `^What shall Muster do`
	aboutAWorkload = `^How shall the run go on\? \[retry/ignore/stop\]`
	whichCommand   = `^Which command`
)

// The user migrates the workers, rolls back, and then migrates the whole cluster.
func TestTheDemoInATerminal(t *testing.T) {
	const rollBack = `^Type the cluster's name to roll back, or "no" to cancel:`
	t.Parallel()
	term := ptytest.Start(t, demo(t, "healthy"))

	// An answer changes nothing unless the plan is confirmed, so the question comes again.
	for _, answer := range []string{"stop", "change", "keep"} {
		agreeUntil(term, aboutAChange)
		wantInOrder(t, term.String()[strings.LastIndex(term.String(), "QUESTION 1 OF 1"):], "MaxSize: 3 -> 2", "keep", "--set spec.maxSize=3", "change", "stop")
		term.Type(answer + "\n")
		if answer != "stop" {
			term.Answer(toStart, "no")
		}
		term.Answer(whichCommand, "migrate")
	}
	agreeUntil(term, aboutAChange)
	term.Type("keep\n")
	agreeUntil(term, toStart)
	wantOnScreen(t, term.Lines(), `^PLAN `, `4\. Clean up`, `^  Up to 3 extra instances run for about .*, including a soak of 5 min\.$`, `^BEFORE YOU START`, `Muster first edits 1 spec`, `Every pod restarts\. Do not run kops update`, toStart)
	term.Type(clusterName + "\n")
	term.Expect(aboutAWorkload)
	if text := term.String(); strings.Contains(text, "Kept in the spec") || strings.Count(text, "cannot move") != 1 {
		t.Errorf("the answer or the stop is told twice:\n%s", text)
	}
	wantOnScreen(t, term.Lines(), `^Stopped in step 8`, `^Deployment shop/reports +3 of 3`, `not\s+found`, `^  retry `, `^  ignore `, `^  stop `, aboutAWorkload)
	if screen := strings.Join(term.Lines(), "\n"); strings.Count(screen, "registry.example.com") != 1 {
		t.Errorf("the reason is not on the screen once:\n%s", screen)
	}
	term.Type("retry\n")
	term.Expect(`/later\]$`)
	wantOnScreen(t, term.Lines(), `^atlas\.k8s\.local: Waiting for approval`, `^Both workloads have their pods, as before the run`, `/later\]$`)
	term.Type("later\n")

	term.Answer(whichCommand, "rollback")
	term.Answer(rollBack, "no")
	term.Expect(`^Nothing was changed\.`)

	term.Answer(whichCommand, "rollback")
	term.Expect(rollBack)
	wantOnScreen(t, term.Lines(), `^The rollback returns `+clusterName, `3 nodes replaced`, rollBack)
	term.Type(clusterName + "\n")
	agreeUntil(term, whichCommand)
	wantOnScreen(t, term.Lines(), `^Rolled back\.`, `^The rollback replaced 3 nodes`, `probes to the API`, `^Kept in the spec.*spec\.maxSize`,
		`^  1\.  If you keep the spec`, `Optionally`)

	term.Type("migrate\n") // which asks about no change, since the edit has stayed
	agreeUntil(term, toStart)
	wantOnScreen(t, term.Lines(), `^PLAN `, `^BEFORE YOU START`, `was rolled back by`, toStart)
	term.Type(clusterName + "\n")
	agreeUntil(term, `^Done: `)
	term.WantExit(0)
	wantOnScreen(t, rowsBefore(term, "That was a simulation"), `^Done: `, `^The migration replaced 6 nodes in \d`, `^Muster sent [\d,]+ probes to the API`,
		`^Ready for kOps 1\.37`, `^  1\.  If you keep the spec`, `^  2\.  Switch your pipelines`, `^ +muster migrate .*--to-kops 1\.37`, `^  4\.  Optionally`)

	wantOnScreen(t, strings.Split(term.FirstFrame(`Waiting for 1 min.*instance i-0008`).String(), "\n"),
		`^ Prepare: done +> Workers: 0 of 3 +Control plane: 0 of 3 +Clean up$`, `^ About \d+ min left`, `The API has answered every probe`)
	if screen := term.String(); strings.Contains(screen, "Cluster changes have been applied") {
		t.Errorf("the screen has the log of kOps:\n%s", screen)
	}

	soak := term.FirstFrame(`Waiting for 2 min more: .* soak`)
	wantOnScreen(t, strings.Split(soak.String(), "\n"), `^ Step 8 of 13: replace the workers, up to 3 at a time`, `s end the soak`)
	checkPicture(t, soak)
}

// In release 16d3eb5, muster rollback without --yes was always a dry run.
func TestARollbackWithRedirectedOutputIsADryRun(t *testing.T) {
	t.Parallel()
	term := ptytest.Start(t, demo(t, redirected))
	term.Expect(`To roll back, add --yes\.`)
	term.WantExit(0)
}

func TestEachAnswerAboutAWorkloadThatCannotStart(t *testing.T) {
	t.Parallel()
	term := ptytest.Start(t, demo(t, "without the image"))
	agreeUntil(term, aboutAChange)
	term.Type("keep\n")
	agreeUntil(term, toStart)
	term.Type(clusterName + "\n")

	term.Answer(aboutAWorkload, "retry")
	term.Answer(aboutAWorkload, "stop")
	term.Expect(whichCommand)
	wantOnScreen(t, term.Lines(), `^muster: stopped in step 8`, `^This is not urgent`, `^  roll back `)
	wantInOrder(t, term.String(), "This is not urgent", "without it muster migrate", "--ignore-pod shop/deployment/reports")

	term.Type("migrate\n")
	term.Expect(`^Continue\?`)
	wantOnScreen(t, term.Lines(), `^atlas\.k8s\.local: Stopped`, `^WORKLOAD, as of `, `^Deployment shop/reports`, `not\s+found`, `^This is not urgent`)
	term.Type("yes\n")
	agreeUntil(term, aboutAWorkload)
	term.Type("ignore\n")
	term.Expect(`/later\]$`)
	wantOnScreen(t, term.Lines(), `^1 of 2 workloads has its pods`, `^ +! +Deployment shop/reports has 0 of 3 pods ready`)
	if strings.Contains(term.String(), "All checks have passed") {
		t.Errorf("all checks are said to have passed, although a workload is down:\n%s", term)
	}

	term.Type("yes\n")
	agreeUntil(term, `^Done: `)
	term.WantExit(0)
	lastScreen := term.String()[strings.LastIndex(term.String(), "Done: "):]
	wantInOrder(t, lastScreen, "Deployment shop/reports has 0 of 3 pods ready", "Muster went on without Deployment shop/reports: --ignore-pod")
}
