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
