package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/testing/ptytest"
)

const (
	migrate  = "muster migrate " + clusterName
	rollback = "muster rollback " + clusterName

	toRollBack = `^Type the cluster's name to roll back`
	anApproval = `^Replace the control plane\? \[yes/rollback/later\]`
	// twoCommands has the keys that pause, approve and interrupt a run.
	twoCommands = "kops validate cluster -h\nkubectl get nodes -o json | jq\n"
)

// Each slip happens during every wait of a migration and its rollback. Its first line would be a valid answer to the next question.
func TestNoSlipDuringAWaitOrARunIsAnAnswerOrAKey(t *testing.T) {
	t.Parallel()

	slips := map[string]func(d *desk, answer string, goOn func()){
		"a stray Enter":      func(d *desk, _ string, _ func()) { d.Type("\r") },
		"three pasted lines": func(d *desk, answer string, _ func()) { d.Paste(answer + "\n" + twoCommands) },
		"three lines in pieces, without marks": func(d *desk, answer string, goOn func()) {
			d.TypeSlowly(0, answer+"\nko")
			goOn()
			d.TypeSlowly(20*time.Millisecond, "p", "s validate cluster\nkubectl get nodes -o json | j", "q", "\n")
		},
	}
	turns := []struct {
		command string // empty if the last one is still running
		waits   []wait
		// slipped is what the slip would answer, and answer is what the operator types when the screen has the question.
		slipped, question, answer string
		exits                     bool
		code                      int
	}{
		{command: migrate, waits: []wait{openingTheStore, readingTheCloud}, slipped: "yes", question: aboutTheDirectWay, answer: "no"},
		{waits: []wait{previewing}, slipped: "stop", question: aboutAChange, answer: "keep"},
		{waits: []wait{editingADraft, readingTheCloud, previewing}, slipped: "no", question: toStart, answer: clusterName},
		{waits: []wait{updating}, slipped: "stop", question: aboutAWorkload, answer: "retry"},
		{waits: []wait{updating}, slipped: "yes", question: anApproval, answer: "later", exits: true, code: cli.ExitFindings},
		{command: migrate, waits: []wait{openingTheStore}, slipped: "yes", question: anApproval, answer: "later", exits: true, code: cli.ExitFindings},
		{command: rollback, waits: []wait{openingTheStore, readingTheCloud}, slipped: "no", question: toRollBack, answer: clusterName},
		{waits: []wait{updating}, slipped: "yes", question: `^Rolled back\.`, exits: true},
	}

	for name, slip := range slips {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDesk(t)
			arm := func(i int) {
				if i < len(turns) {
					d.duringNext(turns[i].waits, func(goOn func()) { slip(d, turns[i].slipped, goOn) })
				}
			}

			arm(0)
			for i, turn := range turns {
				if turn.command != "" {
					d.run(turn.command)
				}
				if line := d.Expect(turn.question + `|exit code|^Please answer|(?i:^paused)`); !regexp.MustCompile(turn.question).MatchString(line) {
					t.Fatalf("got %q, want %q:\n%s", line, turn.question, d)
				}
				d.wantWaitsPassed()

				arm(i + 1)
				if turn.answer != "" {
					d.Type(turn.answer + "\r")
				}
				if turn.exits {
					d.wantCode(turn.code)
				}
			}

			if found := regexp.MustCompile(`Please answer|is not atlas|Interrupted|[Pp]aused|ignored the pasted|Nothing was changed`).FindString(d.String()); found != "" {
				t.Errorf("a slip has caused %q:\n%s", found, d)
			}
		})
	}
}

func TestSingleKeysAndCtrlCStillSteerARun(t *testing.T) {
	t.Parallel()

	for name, key := range map[string]string{"q": "q", "Ctrl-C": ptytest.CtrlC} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newDesk(t)
			d.fixTheBlocker()

			d.run(migrate)
			d.Answer(aboutTheDirectWay, "no")
			d.Expect(toStart)
			d.duringNext([]wait{updating}, func(func()) { d.Type("p") })
			d.Paste(clusterName + "\n")
			d.Expect(`(?i)^paused`)

			d.Type(key)
			d.Expect(`^Interrupted: cleaning up`)
			d.wantCode(cli.ExitInterrupted)
		})
	}
}

func TestAMistypedNameLosesNoAnswer(t *testing.T) {
	t.Parallel()
	d := newDesk(t)

	d.run(migrate)
	d.Answer(aboutTheDirectWay, "no")
	d.Answer(aboutAChange, "keep")
	d.Answer(toStart, "")
	d.Answer(toStart, "atlas.k8s.locl")
	d.Expect(`^"atlas.k8s.locl" is not ` + clusterName)
	d.Answer(toStart, clusterName)

	d.Answer(aboutAWorkload, "retry")
	d.Expect(anApproval)
	wantInOrder(t, d.String(), "edited spec.maxSize of instance group nodes")
}

func TestTheCommandsOfADryRunLeadThroughTheTrialAndThePrompt(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	d.fixTheBlocker()

	d.run(migrate + " --dry-run")
	trial := d.Expect(`muster trial `)
	start := d.Expect(`muster migrate .* --run `)
	d.wantCode(cli.ExitOK)
	wantOnScreen(t, d.Lines(), `real\s+account`, `^To try the migration on a small copy first`, `^Ready\. Nothing was changed\. To start`)

	trial, file, _ := strings.Cut(trial[strings.Index(trial, "muster"):], " > ")
	d.run(trial)
	d.Expect(`is a small copy of ` + clusterName)
	d.Expect(`^With the manifest in ` + file + ",")
	d.wantCode(cli.ExitOK)

	d.run(start[strings.Index(start, "muster"):])
	if line := d.Expect(`^step +1/|` + toStart); strings.HasPrefix(line, "step") {
		t.Fatalf("this command has not asked: %s", start)
	}
	d.Type(clusterName + "\r")
	d.Answer(aboutAWorkload, "stop")
	d.wantCode(cli.ExitFailed)

	d.run(rollback + " --dry-run")
	d.Expect(`leave out --dry-run\.$`)
	d.wantCode(cli.ExitOK)
	d.run(rollback)
	d.Expect(toRollBack)
}

// The fake caffeinate exits at once, since simulated time would wait for it.
func TestEveryRunStartsAFakeCaffeinateAndGoesOnWithoutIt(t *testing.T) {
	t.Parallel()
	fake := filepath.Join(t.TempDir(), "caffeinate")
	if err := os.WriteFile(fake, []byte("#!/bin/sh\necho \"got $*, from $PPID\" >&2\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	d := newDesk(t, caffeinateVariable+"="+fake)
	d.fixTheBlocker()

	for _, tt := range []struct {
		command  string
		code     int
		wantRuns int
	}{
		{migrate + " --dry-run", cli.ExitOK, 0},
		{migrate + " --yes", cli.ExitFailed, 1}, // at the workload
		{"muster reconcile cluster " + clusterName + " --yes --wait=false", cli.ExitFindings, 2},
		{rollback + " --yes", cli.ExitOK, 3},
	} {
		d.run(tt.command)
		d.wantCode(tt.code)

		words := strings.Join(strings.Fields(d.String()), " ")
		calls := regexp.MustCompile(`cannot keep this machine awake: caffeinate has exited: got -i -w (\d+), from (\d+)`).FindAllStringSubmatch(words, -1)
		if len(calls) != tt.wantRuns {
			t.Fatalf("after %s, caffeinate has run %d times, want %d:\n%s", tt.command, len(calls), tt.wantRuns, d)
		}
		for _, call := range calls {
			if call[1] != call[2] {
				t.Errorf("caffeinate watches process %s, but Muster is %s", call[1], call[2])
			}
		}
	}
}
