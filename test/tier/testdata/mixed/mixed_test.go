package mixed

import "testing"

//tier:full
func TestPasses(t *testing.T) { t.Run("subtest", func(*testing.T) {}) }

func TestFails(t *testing.T) { t.Error("got 1, want 2") }

func TestSkips(t *testing.T) { t.Skip("SKIPPED: no samples") }

func TestSkipsSubtests(t *testing.T) {
	t.Run("a", func(t *testing.T) { t.Skip("SKIPPED: no samples") })
	t.Run("b", func(t *testing.T) { t.Skip("SKIPPED: namespaces need root") })
}
