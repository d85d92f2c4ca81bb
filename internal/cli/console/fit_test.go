package console

import (
	"strings"
	"testing"
)

func TestLinesAreFoldedBetweenWords(t *testing.T) {
	for _, tt := range []struct{ name, text, want string }{
		{"what fits stays", "a   b\n\n  c\n", "a   b\n\n  c\n"},
		{"a sentence is indented", "way back: from every step up to the ninth of them\n", "way back: from every step up to the\n  ninth of them\n"},
		{"a column goes on below itself", "  held  every worker always had a working path\n", "  held  every worker always had a\n        working path\n"},
		{"a late column moves down whole", "  1  take the bridge down   nobody reads it\n", "  1  take the bridge down\n     nobody reads it\n"},
		{"a command moves down whole", "release it with: muster reconcile release atlas\n", "release it with:\n  muster reconcile release atlas\n"},
		{"a long command stays one for a shell", "how  kops update cluster --yes --instance-group-roles=node\n", "how  kops update cluster --yes \\\n     --instance-group-roles=node\n"},
		{"quotes hold", "muster rehearse --to none -f 'my old cluster.yaml'\n", "muster rehearse --to none \\\n  -f 'my old cluster.yaml'\n"},
		{"a figure stays with its unit", "the migration takes no more than 1 h 14 min.\n", "the migration takes no more than\n  1 h 14 min.\n"},
		{"a quoted command ends at its quote", `see "muster plan -f" for the steps of a plan` + "\n", `see "muster plan -f" for the steps of a` + "\n  plan\n"},
		{"a sentence about a program is prose", "muster joins the overlay and holds both names\n", "muster joins the overlay and holds both\n  names\n"},
		{"a question keeps its line open", "write it? [y/N] ", "write it? [y/N] "},
		{"a long word gets the room that it needs", "  held  " + strings.Repeat("é", 38) + "\n", "  held\n  " + strings.Repeat("é", 38) + "\n"},
	} {
		if got := fitToWidth(tt.text, 40); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestWhatNoTerminalShowsIsNotFolded(t *testing.T) {
	text := strings.Repeat("word ", 100)
	if got := (Streams{Out: new(strings.Builder)}).Fit(text); got != text {
		t.Errorf("got %q", got)
	}
}

func TestAFoldedCommandHasItsLinesToItself(t *testing.T) {
	got := fitToWidth("fix it: /cache/kops-1.35.2 update cluster --name atlas.k8s.local --yes; then resume", 40)
	if want := "fix it:\n  /cache/kops-1.35.2 update cluster \\\n  --name atlas.k8s.local --yes;\n  then resume"; got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
