package console

import (
	"strings"
	"testing"
)

func TestACommandIsNeverFoldedBetweenQuotes(t *testing.T) {
	const name = "'a budget  with two spaces'"
	for width := 40; width < 90; width++ {
		if got := fitToWidth("  inspect      kubectl --context atlas -n shop describe poddisruptionbudget "+name+"\n", width); !strings.Contains(got, name) {
			t.Errorf("in %d columns, the name is changed:\n%s", width, got)
		}
	}
}

func TestADotAsADirectoryDoesNotEndACommand(t *testing.T) {
	got := fitToWidth("To start: muster migrate atlas.k8s.local --target-dir . --via terraform --run 10e950dae2e6", 60)

	if want := "To start:\n  muster migrate atlas.k8s.local --target-dir . \\\n  --via terraform --run 10e950dae2e6"; got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}
