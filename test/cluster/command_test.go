package cluster

import "strings"

// reconcile starts the command that begins or resumes a migration.
func (s *setup) reconcile(env []string, more ...string) *command {
	s.Helper()
	return s.muster(env, append(s.acting("cluster", "--plan", "plan.yaml"), more...)...)
}

// runUntil starts it and waits for a pattern in its output.
func (s *setup) runUntil(pattern string, more ...string) *command {
	s.Helper()
	c := s.reconcile(nil, more...)
	c.waitOutput(pattern)
	return c
}

// wantStop checks that a command exits with 1 and texts in its output, and returns it.
func (s *setup) wantStop(start func() *command, texts ...string) *command {
	s.Helper()
	return s.wantExit(1, start, texts...)
}

// wantExit checks a command's exit code and texts in its output, and returns it.
func (s *setup) wantExit(want int, start func() *command, texts ...string) *command {
	s.Helper()
	c := start()
	code := c.wait()
	for _, w := range texts {
		if code != want || !strings.Contains(c.output(), w) {
			s.Fatalf("muster exits %d; want %d, and that it says %q", code, want, w)
		}
	}
	return c
}
