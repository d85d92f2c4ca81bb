package ptytest

import (
	"cmp"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
	"unicode/utf8"
)

// The size of a [Session]'s terminal.
const Columns, Rows = 80, 24

// A Session is a command in a terminal, and the person in front of it.
type Session struct {
	// Timeout bounds each wait of [Session.Expect] and [Session.WantExit]. Default 30 minutes.
	Timeout time.Duration

	t     *testing.T
	cmd   *exec.Cmd
	user  *os.File
	ended chan struct{}
	read  int // lines that Expect has passed

	mu       sync.Mutex // guards the fields below
	screen   screen
	recorded []byte
}

// Start starts a command in a new terminal. It is killed when the test ends.
func Start(t *testing.T, cmd *exec.Cmd) *Session {
	t.Helper()
	user, tty := Open(t, Columns)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = tty, tty, tty
	cmd.Env = append(cmd.Environ(), "TERM=xterm")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	tty.Close()                                    // so that reading ends with the command
	s := watch(t, user, func() { _ = cmd.Wait() }) // Wait returns the exit code
	s.cmd = cmd
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have ended
		<-s.ended
	})
	return s
}

// Attach returns a new terminal for code that runs in the test's own process. Its session has no exit code.
func Attach(t *testing.T) (_ *Session, tty *os.File) {
	t.Helper()
	user, tty := Open(t, Columns)
	s := watch(t, user, func() {})
	t.Cleanup(func() {
		tty.Close()
		<-s.ended
	})
	return s, tty
}

// watch reads a terminal until its other end is closed, and then calls closed.
func watch(t *testing.T, user *os.File, closed func()) *Session {
	s := &Session{t: t, user: user, ended: make(chan struct{})}
	go func() {
		defer close(s.ended)
		for buffer := make([]byte, 1<<16); ; {
			n, err := user.Read(buffer)
			s.mu.Lock()
			s.screen.write(buffer[:n])
			s.recorded = append(s.recorded, buffer[:n]...)
			s.mu.Unlock()
			if err != nil {
				closed()
				return
			}
		}
	}()
	return s
}

// Lines returns what the terminal shows, including what has scrolled away.
func (s *Session) Lines() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.screen.text()
}

func (s *Session) String() string { return strings.Join(s.Lines(), "\n") }

// expectTimeout bounds the wait for one line, or for the end, unless [Session.Timeout] is set.
const expectTimeout = 30 * time.Minute

// Expect waits for a line that matches a pattern, after the one that it last returned. It fails at once if the command asks another
// question.
func (s *Session) Expect(pattern string) string {
	s.t.Helper()
	re := regexp.MustCompile(pattern)
	for deadline, over := time.After(cmp.Or(s.Timeout, expectTimeout)), false; ; {
		lines := s.Lines()
		for i := s.read; i < len(lines); i++ {
			if re.MatchString(lines[i]) {
				s.read = i + 1
				return lines[i]
			}
		}
		if over || len(lines) > s.read && question.MatchString(lines[len(lines)-1]) {
			s.t.Fatalf("no line matches %q:\n%s", pattern, s)
		}
		select {
		case <-s.ended:
			over = true
		case <-deadline:
			over = true
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// screenTimeout bounds the wait of [Session.WantScreen].
const screenTimeout = 20 * time.Second

// WantScreen waits until the terminal's last lines are want, in which {{...}} is a regular expression. They must fit 80x24.
func (s *Session) WantScreen(want string) {
	s.t.Helper()
	pattern := `(?m)^`
	for i, part := range regexp.MustCompile(`\{\{|\}\}`).Split(want, -1) {
		if i%2 == 0 {
			part = regexp.QuoteMeta(part)
		}
		pattern += part
	}
	re := regexp.MustCompile(pattern + `\n*\z`)
	for deadline := time.Now().Add(screenTimeout); ; time.Sleep(10 * time.Millisecond) {
		shown := re.FindString(s.String())
		lines := strings.Split(shown, "\n")
		switch {
		case len(lines) > Rows || slices.ContainsFunc(lines, func(line string) bool { return utf8.RuneCountInString(line) > Columns }):
			s.t.Fatalf("this does not fit %dx%d:\n%s", Columns, Rows, shown)
		case shown != "":
			return
		case time.Now().After(deadline):
			s.t.Fatalf("the terminal shows\n%s\nwant it to end with\n%s", s, want)
		}
	}
}

var question = regexp.MustCompile(`\[\w+(/\w+)+\]$|^Type .*:$`)

// Answer waits for a question, and types a line.
func (s *Session) Answer(pattern, answer string) {
	s.t.Helper()
	s.Expect(pattern)
	s.Type(answer + "\n")
}

// Keys for [Session.Type].
const (
	CtrlC = "\x03"
	CtrlD = "\x04"
)

// Type presses keys.
func (s *Session) Type(keys string) {
	s.t.Helper()
	if _, err := s.user.WriteString(keys); err != nil {
		s.t.Fatal(err)
	}
}

// WantExit waits for the command's end, logs what it showed, and checks its exit code.
func (s *Session) WantExit(code int) {
	s.t.Helper()
	select {
	case <-s.ended:
	case <-time.After(cmp.Or(s.Timeout, expectTimeout)):
		s.t.Fatalf("the command has not ended:\n%s", s)
	}
	s.t.Logf("$ %s\n%s", strings.Join(s.cmd.Args, " "), s)
	if got := s.cmd.ProcessState.ExitCode(); got != code {
		s.t.Fatalf("exit code %d, want %d", got, code)
	}
}
