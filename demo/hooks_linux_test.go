package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/testing/workloadtest"
)

// exits runs a command that has to end with an exit code, and returns all its output.
func (p *pipeline) exits(code int, command string) string {
	p.t.Helper()

	out := new(trigger)
	ctx := runner.WithBackends(p.t.Context(), p.backends)
	if got := cli.Run(ctx, console.Streams{In: strings.NewReader(""), Out: out, Err: out}, strings.Fields(command)); got != code {
		p.t.Fatalf("muster %s has exited with %d, want %d:\n%s", command, got, code, out)
	}

	return out.String()
}

// An inbox is a command for --notify that keeps what it is sent, and then exits with a code.
type inbox struct {
	t    *testing.T
	path string
	read int
}

func newInbox(t *testing.T, code int) *inbox {
	path := filepath.Join(t.TempDir(), "notify.sh")
	if err := os.WriteFile(path, fmt.Appendf(nil, "#!/bin/sh\n/bin/cat >>\"$0.json\"\nexit %d\n", code), 0o700); err != nil {
		t.Fatal(err)
	}

	return &inbox{t: t, path: path}
}

// want fails the test unless the new messages have some states, and returns the last of them.
func (i *inbox) want(states ...string) (last map[string]any) {
	i.t.Helper()

	data, _ := os.ReadFile(i.path + ".json") // it is missing until the first message
	messages := json.NewDecoder(strings.NewReader(string(data[i.read:])))
	i.read = len(data)

	var got []string
	for messages.More() {
		last = nil
		if err := messages.Decode(&last); err != nil {
			i.t.Fatal(err)
		}
		got = append(got, fmt.Sprint(last["state"]))
	}

	if !slices.Equal(got, states) {
		i.t.Fatalf("notified of %q, want %q", got, states)
	}
	return last
}

func TestTheOperatorIsNotifiedOnceOfEachStopWaitAndEnd(t *testing.T) {
	inPipeline(t, func(p *pipeline) {
		const again = "migrate --yes " + clusterName
		inbox := newInbox(t, 0)

		p.exits(cli.ExitUsage, again+" --notify "+inbox.path+".missing")
		p.exits(cli.ExitOK, "migrate --dry-run "+clusterName+" --notify "+inbox.path)
		inbox.want()

		p.runUntil(again+" --notify "+inbox.path, "step  6/13", interrupt)
		inbox.want("interrupted")

		p.muster("pause " + clusterName)
		p.exits(3, again)
		p.exits(3, again)
		inbox.want("paused")

		// The commands lead from the counterpart of muster pause to the end of the pause, and on to the run.
		_, suggested, _ := strings.Cut(p.exits(cli.ExitUsage, "resume "+clusterName), "try: muster ")
		resumed, _ := p.muster(suggested)
		_, next, _ := strings.Cut(resumed, "continue with: muster ")
		if !strings.HasPrefix(next, "migrate ") {
			t.Fatalf("the end of the pause has printed %q", resumed)
		}

		p.exits(1, next+" --gate-exec up=/bin/false --gate-timeout 1s")
		var status map[string]any
		p.decode("status "+clusterName, &status)
		if diff := cmp.Diff(status, inbox.want("stopped")); diff != "" {
			t.Errorf("the status differs from the message:\n%s", diff)
		}

		p.runUntil(again+" --wait --gate-exec=", "waits for approval", func(pressCtrlC func()) { time.AfterFunc(time.Minute, pressCtrlC) })
		if last := inbox.want("waiting-for-approval", "waiting-for-approval"); last["ended"] != "interrupted" {
			t.Errorf("the message after Ctrl-C has ended: %v", last["ended"])
		}

		failing := newInbox(t, 1)
		out := p.exits(cli.ExitOK, "rollback --yes "+clusterName+" --notify "+failing.path)
		failing.want("rolled-back")
		if strings.Count(out, "--notify has failed") != 1 {
			t.Errorf("the rollback has printed:\n%s", out)
		}
	})
}

func TestASecondProcessSaysHowToEndThePauseOfTheFirst(t *testing.T) {
	inPipeline(t, func(p *pipeline) {
		const migrate = "migrate --yes " + clusterName
		p.runUntil(migrate, "step  2/13", interrupt)
		p.muster("pause " + clusterName)

		var first sync.WaitGroup
		defer first.Wait()
		first.Go(func() { p.runUntil(migrate+" --wait", "step  4/13", interrupt) })
		time.Sleep(time.Minute)

		_, advice, _ := strings.Cut(p.exits(5, migrate), "when you end the pause: muster ")
		p.muster(advice)
	})
}

func TestTheFirstDryRunShowsAllBlockersWithEntriesThatEndThem(t *testing.T) {
	inPipeline(t, func(p *pipeline) {
		unfix := fmt.Sprintf("edit instancegroup %s --name %s --set spec.maxSize=%d", workerGroup, clusterName, workersInSpec)
		if err := p.kops(oldVersion).Run(t.Context(), strings.Fields(unfix), new(strings.Builder)); err != nil {
			t.Fatal(err)
		}
		p.backends.API = p.apps
		p.apps.Add(workloadtest.Workload{Name: "ledger", Kind: workloadtest.StatefulSet, Replicas: 1, HostPathData: true})
		time.Sleep(time.Minute)

		const dryRun = "migrate --dry-run " + clusterName
		screen := p.exits(4, dryRun)
		wantInOrder(t, screen, "BLOCKERS", "MU763 blocks", "accept: - {id: MU750", "2 blockers")
		if strings.Contains(screen, "More checks follow") {
			t.Errorf("all checks were made, but the screen is:\n%s", screen)
		}

		_, entries, _ := strings.Cut(screen, "\naccept:\n- ")
		entries, _, _ = strings.Cut(entries, "\n\n")

		flags := ""
		for entry := range strings.SplitSeq(entries, "\n- ") {
			file := filepath.Join(t.TempDir(), "accept.yaml")
			if err := os.WriteFile(file, []byte("accept:\n- "+entry), 0o600); err != nil {
				t.Fatal(err)
			}
			flags += " --accept " + file
		}
		p.exits(cli.ExitOK, dryRun+flags)
	})
}
