package columns

import "testing"

func TestCount(t *testing.T) {
	for line, want := range map[string]int{"": 0, "nodes": 5, "größe…─": 7, "本番": 4, "ｐｒｏｄ": 8, "🚀": 2, "e\u0301": 1} {
		if got := Count(line); got != want {
			t.Errorf("%q takes %d columns, want %d", line, got, want)
		}
	}
}

func TestCutSplitsNoWideCharacter(t *testing.T) {
	if fits, rest := Cut("a本番", 4); fits != "a本" || rest != "番" {
		t.Errorf("got %q and %q", fits, rest)
	}
}
