package audit_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/audit/render"
)

func TestSARIFHoldsEveryFinding(t *testing.T) {
	r := audit.Awkward()
	data, err := render.SARIF(r, "1.2.3")
	if err != nil {
		t.Fatal(err)
	}
	var log struct {
		Version string
		Runs    []struct {
			Tool struct {
				Driver struct {
					Version string
					Rules   []struct{ ID string }
				}
			}
			Results []struct {
				RuleID, Level           string
				RuleIndex               int
				Message                 struct{ Text string }
				Locations, Suppressions []any
			}
			Invocations []struct {
				Notifications []any `json:"toolExecutionNotifications"`
			}
		}
	}
	if err := json.Unmarshal(data, &log); err != nil {
		t.Fatal(err)
	}
	if log.Version != "2.1.0" || len(log.Runs) != 1 || log.Runs[0].Tool.Driver.Version != "1.2.3" {
		t.Fatalf("log %q with %d runs by %+v", log.Version, len(log.Runs), log.Runs[0].Tool.Driver)
	}
	run := log.Runs[0]
	if len(run.Results) != len(r.Findings) || len(r.Findings) == 0 {
		t.Fatalf("%d results for %d findings", len(run.Results), len(r.Findings))
	}
	suppressed := 0
	for i, result := range run.Results {
		f := r.Findings[i]
		if result.RuleID != f.ID || run.Tool.Driver.Rules[result.RuleIndex].ID != f.ID {
			t.Errorf("result %d is of rule %q and %q; want %q", i, result.RuleID, run.Tool.Driver.Rules[result.RuleIndex].ID, f.ID)
		}
		if want := map[audit.Severity]string{audit.Critical: "error", audit.High: "error", audit.Medium: "warning", audit.Low: "note", audit.Info: "note"}[f.Severity]; result.Level != want {
			t.Errorf("%s is %q; want %q", f.ID, result.Level, want)
		}
		if len(result.Locations) != 1 || result.Message.Text == "" {
			t.Errorf("%s has no place or no text: %+v", f.ID, result)
		}
		suppressed += len(result.Suppressions)
	}
	if suppressed != 1 {
		t.Errorf("%d suppressions; want one, of the accepted finding", suppressed)
	}
	if len(run.Invocations[0].Notifications) != len(r.Unknown) || len(r.Unknown) == 0 {
		t.Errorf("%d notifications for %d unseen parts", len(run.Invocations[0].Notifications), len(r.Unknown))
	}
}

func TestMarkdownKeepsItsTables(t *testing.T) {
	page := render.Markdown(audit.Awkward())
	columns := 0
	for i, line := range strings.Split(page, "\n") {
		if !strings.HasPrefix(line, "|") {
			columns = 0
			continue
		}
		n := strings.Count(strings.ReplaceAll(line, `\|`, ""), "|")
		if columns != 0 && n != columns {
			t.Errorf("line %d has %d bars, and its table %d: %s", i+1, n, columns, line)
		}
		columns = n
	}
	for _, want := range []string{"| after a reboot: does-not-join |", "accepted until 2026-12-31: ports are closed", "## Not checked", "&lt;script>"} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q", want)
		}
	}
	if page := render.Markdown(audit.Run(audit.Healthy(), nil)); !strings.Contains(page, "## Findings\n\nNone.\n") {
		t.Errorf("a clean page says nothing of it:\n%s", page)
	}
}
