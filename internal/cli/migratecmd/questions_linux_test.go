package migratecmd

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/cli/question"
	"github.com/muster-dev/muster/internal/cli/statestore"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/tool/download"
	"github.com/muster-dev/muster/internal/migrate/verdict"
	"github.com/muster-dev/muster/internal/testing/ptytest"
)

// The demo's tests have the questions of an ordinary migration. These are the others.
func TestNoQuestionTakesWhatWasTypedBeforeIt(t *testing.T) {
	withoutKops(t)
	t.Setenv("TERM", "xterm")

	for _, tt := range []struct {
		question string
		// ask reports whether the operator has agreed.
		ask func(context.Context, *migration) (bool, error)
	}{
		{`Download from`, func(ctx context.Context, m *migration) (bool, error) {
			return m.agreeToDownload(ctx, m.s, download.Cache{Dir: "cache", Mirror: download.DefaultMirror}, []wantedKops{kopsToRollBack("1.35.1")})
		}},
		{`Add one to the plan`, func(ctx context.Context, m *migration) (bool, error) {
			return m.makeChoices(ctx, &observe.Cluster{Spec: new(cluster.Cluster)}, verdict.Verdict{Blockers: []audit.Finding{{ID: audit.NoLoadBalancer}}})
		}},
		{`Type the directory`, func(ctx context.Context, m *migration) (bool, error) {
			return m.chooseWorkspace(ctx, cluster.AWS) == nil, nil
		}},
		{`never run with the real kOps`, func(ctx context.Context, m *migration) (bool, error) {
			return m.askDespiteUntestedCloud(ctx, plan.Problem{Cloud: cluster.GCE, Via: plan.Terraform})
		}},
		{`Use them on this machine`, func(ctx context.Context, m *migration) (bool, error) {
			f := m.flags.named(kopsFlag)
			f.foreign, f.lost = []string{"./kops"}, true
			err := m.flags.confirmForeign(ctx, m.s)
			return f.restored, err
		}},
		{`without a backup`, func(ctx context.Context, m *migration) (bool, error) {
			file := plan.File{ID: "0123456789abcdef", Problem: plan.Problem{Cluster: "lyra.k8s.local"}}
			return question.DespiteMissingBackup(ctx, m.s, new(mem.Store), file, plan.Planned{ID: plan.StepRollControlPlane})
		}},
		{`write this`, func(ctx context.Context, m *migration) (bool, error) { return statestore.Confirm(ctx, m.s, false) }},
	} {
		for slip, text := range map[string]string{"a stray Enter": "\n", "three pasted lines": "yes\nyes\nyes\n"} {
			t.Run(tt.question+", after "+slip, func(t *testing.T) {
				t.Parallel()
				term, tty := ptytest.Attach(t)
				m, _ := parsedMigration(t)
				m.s = console.Streams{In: tty, Out: tty, Err: tty}
				if err := m.parseSettings(m.cmd); err != nil {
					t.Fatal(err)
				}

				term.Paste(text)
				go func() {
					agreed, err := tt.ask(t.Context(), m)
					fmt.Fprintf(tty, "agreed: %t, %v\n", agreed, err)
				}()

				term.Answer(tt.question, "no")
				result := term.Expect(`^agreed: `)
				isAskedAgain := strings.Count(term.String(), tt.question) > 1 || strings.Contains(term.String(), "Please answer")
				if result != "agreed: false, <nil>" || isAskedAgain || !regexp.MustCompile(`[\]:] no\n`).MatchString(term.String()) {
					t.Errorf("the question has not taken the answer no, and only that:\n%s", term)
				}
			})
		}
	}
}
