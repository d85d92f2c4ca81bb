package manual

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// timeout bounds one command, and one wait.
const timeout = 8 * time.Minute

// A Shell is an operator's bash without a terminal. It has the test's environment. Its working directory is also its home, and
// its PATH begins with bin in that directory and with the binaries in $MUSTER_BIN.
type Shell struct {
	t   *testing.T
	Dir string
}

// NewShell returns a shell in a directory.
func NewShell(t *testing.T, dir string) *Shell {
	t.Helper()
	fixture.Env(t, "MUSTER_BIN")
	fixture.Command(t, "bash", "bash")
	return &Shell{t, dir}
}

// Run runs a line of the manual, checks its exit code, and returns its standard output.
func (s *Shell) Run(code int, line string, edits ...Edit) string {
	s.t.Helper()
	p := s.Start(line, edits...)
	p.WantExit(code)
	return p.Stdout()
}

// Start starts a line of the manual. It is killed at the end of the test.
func (s *Shell) Start(line string, edits ...Edit) *Process {
	s.t.Helper()
	logs := s.t.TempDir()
	p := &Process{
		t: s.t, line: Line(s.t, line, edits...), ended: make(chan struct{}),
		stdout: filepath.Join(logs, "stdout"), stderr: filepath.Join(logs, "stderr"),
	}
	stdout, err := os.Create(p.stdout)
	s.must(err)
	defer stdout.Close()
	stderr, err := os.Create(p.stderr)
	s.must(err)
	defer stderr.Close()
	p.cmd = s.command("bash", "-o", "pipefail", "-c", p.line)
	p.cmd.Stdout, p.cmd.Stderr = stdout, stderr
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	s.must(p.cmd.Start())
	go func() {
		p.cmd.Wait()
		close(p.ended)
	}()
	s.t.Cleanup(p.Kill)
	return p
}

func (s *Shell) command(path string, args ...string) *exec.Cmd {
	cmd := exec.Command(path, args...)
	search := strings.Join([]string{filepath.Join(s.Dir, "bin"), os.Getenv("MUSTER_BIN"), os.Getenv("PATH")}, ":")
	cmd.Dir, cmd.Env = s.Dir, append(os.Environ(), "HOME="+s.Dir, "XDG_CACHE_HOME=", "PATH="+search)
	return cmd
}

// Muster runs muster with arguments that need not be in the manual, to prepare for a line or to observe its effect. It
// returns the standard output.
func (s *Shell) Muster(args ...string) (string, error) {
	cmd := s.command(filepath.Join(os.Getenv("MUSTER_BIN"), "muster"), args...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return string(out), fmt.Errorf("%s: %w: %s", cmd, err, &stderr)
	}
	return string(out), nil
}

// MustMuster is [Shell.Muster] for a command that has to succeed.
func (s *Shell) MustMuster(args ...string) string {
	s.t.Helper()
	out, err := s.Muster(args...)
	s.must(err)
	return out
}

// JSON decodes what muster prints with -o json.
func (s *Shell) JSON(into any, args ...string) {
	s.t.Helper()
	s.must(json.Unmarshal([]byte(s.MustMuster(append(args, "-o", "json")...)), into))
}

// Write writes a file below the working directory. A script is executable.
func (s *Shell) Write(name, text string) {
	s.t.Helper()
	path, mode := filepath.Join(s.Dir, name), os.FileMode(0o600)
	if strings.HasPrefix(text, "#!") {
		mode = 0o700
	}
	s.must(errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), mode)))
}

// Read returns a file below the working directory, or "" if there is none.
func (s *Shell) Read(name string) string {
	s.t.Helper()
	data, err := os.ReadFile(filepath.Join(s.Dir, name))
	if !errors.Is(err, os.ErrNotExist) {
		s.must(err)
	}
	return string(data)
}

// Want checks that a text has names, IDs or addresses. Tests do not match sentences, which may change.
func (s *Shell) Want(text string, parts ...string) {
	s.t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			s.t.Errorf("%q is missing in:\n%.4000s", part, text)
		}
	}
}

func (s *Shell) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// A Process is a line that runs, or has ended.
type Process struct {
	t              *testing.T
	line           string
	cmd            *exec.Cmd
	stdout, stderr string // paths
	ended          chan struct{}
}

// Stdout returns the standard output so far.
func (p *Process) Stdout() string {
	data, _ := os.ReadFile(p.stdout) // Start has created it
	return string(data)
}

// Output returns the standard output and then the standard error so far.
func (p *Process) Output() string {
	data, _ := os.ReadFile(p.stderr)
	return p.Stdout() + string(data)
}

// Wait waits for the end, logs the output, and returns the exit code.
func (p *Process) Wait() int {
	p.t.Helper()
	select {
	case <-p.ended:
	case <-time.After(timeout):
		p.t.Fatalf("$ %s\n%s[still running after %v]", p.line, p.Output(), timeout)
	}
	code := p.cmd.ProcessState.ExitCode()
	p.t.Logf("$ %s\n%s[exit code %d]", p.line, p.Output(), code)
	return code
}

// WantExit waits for the end, and checks the exit code.
func (p *Process) WantExit(want int) {
	p.t.Helper()
	if code := p.Wait(); code != want {
		p.t.Errorf("exit code %d, want %d: %s", code, want, p.line)
	}
}

// Await waits for a condition. It ends the test if the process ends first.
func (p *Process) Await(what string, condition func() bool) {
	p.t.Helper()
	for deadline := time.After(timeout); !condition(); {
		select {
		case <-p.ended:
			p.t.Fatalf("exit code %d before %s", p.Wait(), what)
		case <-deadline:
			p.t.Fatalf("$ %s\n%s[not within %v: %s]", p.line, p.Output(), timeout, what)
		case <-time.After(time.Second):
		}
	}
}

// Interrupt presses Ctrl-C, and checks for Muster's exit code 130.
func (p *Process) Interrupt() {
	p.t.Helper()
	p.signal(syscall.SIGINT)
	p.WantExit(130)
}

// Kill kills the process and its children, as a crash of the machine would.
func (p *Process) Kill() {
	p.signal(syscall.SIGKILL)
	<-p.ended
}

func (p *Process) signal(sig syscall.Signal) {
	select {
	case <-p.ended: // its ID may be another's by now
	default:
		_ = syscall.Kill(-p.cmd.Process.Pid, sig) // fails if it has just ended
	}
}

// AwaitPage waits until the muster web of this process serves a text at the address that it has printed.
func (p *Process) AwaitPage(text string) {
	p.t.Helper()
	client := http.Client{Timeout: time.Minute}
	p.Await("the page shows "+text, func() bool {
		response, err := client.Get(strings.TrimSpace(p.Stdout()))
		if err != nil {
			return false
		}
		defer response.Body.Close()
		page, err := io.ReadAll(response.Body)
		return err == nil && strings.Contains(string(page), text)
	})
}
