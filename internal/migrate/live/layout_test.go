package live

import (
	"bytes"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/migrate/journal"
	"github.com/muster-dev/muster/internal/migrate/plan"
)

func TestNoFigureIsCutFromFortyColumnsOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := planned()
		f.Problem.Cluster = "payments-eu-central-1.production.k8s.local"
		f.Problem.Groups = []plan.Group{{Name: "nodes-us-east-1a", Live: map[string]int{"gossip": 1500}}, {Name: "nodes-memory-optimized-us-east-1b", Live: map[string]int{"gossip": 1500}}}
		v := New(Config{Out: &bytes.Buffer{}, Plan: f, Replaced: map[string]int{"nodes-us-east-1a": 1233}})
		rollAtOnce(v, f)
		v.Gate("", journal.GateResult{Name: "API", Verdict: journal.Fail, Reason: "4,900 sent, 44 failed, longest gap 21.9 s of at most 1 min 30 s"})
		figures := []string{
			"step 1/2", "1 h 14 min", "1,234 of 1,500 replaced", "4 in progress", "0 of 1,500 replaced", "5 in progress", "3 of 300", "58 min",
			"replacing 9 nodes", "149,000 sent", "440 failed", "longest gap 22 s", "50 sent",
		}
		// Of other text the end may be missing, but not a part of a figure.
		cut := regexp.MustCompile(`(\d,?|21\.9? ?|most 1 ?(m|mi|min|min 30)? ?)…`)
		for columns := 40; columns <= 160; columns++ {
			lines := v.model.lines(columns-1, 40, time.Now().Add(74*time.Minute))
			screen := strings.Join(lines, "\n")
			for _, figure := range figures {
				if !strings.Contains(screen, figure) {
					t.Fatalf("%d columns: %q is missing:\n%s", columns, figure, screen)
				}
			}
			if cut.MatchString(screen) {
				t.Fatalf("%d columns: %q is cut:\n%s", columns, cut.FindString(screen), screen)
			}
		}
	})
}

func TestTextIsShortenedBetweenWordsAndFigures(t *testing.T) {
	const text = "gap 22.4 s in 1 h 14 min, 3 of 40 nodes"
	for width, want := range map[int]string{3: "ga…", 8: "gap …", 10: "gap …", 11: "gap 22.4 s…", 22: "gap 22.4 s in …", 32: "gap 22.4 s in 1 h 14 min, …", 39: text} {
		if got := truncate(text, width); got != want {
			t.Errorf("%d columns: %q; want %q", width, got, want)
		}
	}
}
