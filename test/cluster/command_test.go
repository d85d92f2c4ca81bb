package cluster

import (
	"strings"

	"github.com/muster-dev/muster/internal/cluster/store"
)

// linger keeps a run at one worker while the test acts. Each of the three workers is needed for another disruption.
const linger = "--post-drain-delay=8s"

// kopsUpdateStarts matches the line that a run logs before it runs kops update cluster, and no advice that names that command.
const kopsUpdateStarts = ` update cluster .* \(kOps .*\n`

// reconcile starts the command that begins or resumes a migration.
func (s *scene) reconcile(env []string, more ...string) *command {
	s.Helper()
	return s.muster(env, append(s.acting("cluster", "--plan", "plan.yaml"), more...)...)
}

// runUntil starts it and waits for a pattern in its output.
func (s *scene) runUntil(pattern string, more ...string) *command {
	s.Helper()
	for range 3 {
		if c := s.reconcile(nil, more...); c.waitOutput(pattern) {
			return c
		}
	}
	s.Fatal("this machine is too slow")
	return nil
}

// wantStop checks that a command exits with 1 and texts in its output, and returns it.
func (s *scene) wantStop(start func() *command, texts ...string) *command {
	s.Helper()
	return s.wantExit(1, start, texts...)
}

// wantExit checks a command's exit code and texts in its output, and returns it.
func (s *scene) wantExit(want int, start func() *command, texts ...string) *command {
	s.Helper()
	for range 3 {
		c := start()
		code := c.wait()
		if c.starved() {
			continue
		}
		for _, w := range texts {
			if code != want || !strings.Contains(c.output(), w) {
				s.Fatalf("muster exits %d; want %d, and that it says %q", code, want, w)
			}
		}
		return c
	}
	s.Fatal("this machine is too slow")
	return nil
}

func (s *scene) put(key string, data []byte) {
	s.Helper()
	if _, err := s.store.Put(s.Context(), key, data, store.Any); err != nil {
		s.Fatal(err)
	}
}
