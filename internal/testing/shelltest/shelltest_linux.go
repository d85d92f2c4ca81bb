package shelltest

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// Run runs a script in a directory of its own, and returns its standard output and exit code.
type Run func(script string) (stdout string, code int)

// Each calls test for bash, dash and zsh: as a CI job runs them, and with the lines pasted into a terminal.
func Each(t *testing.T, test func(*testing.T, Run)) {
	t.Helper()
	for _, name := range []string{"bash -e -o pipefail", "dash -e", "zsh -f -e", "bash --norc -i", "dash -i", "zsh -f -i"} {
		t.Run(name, func(t *testing.T) {
			argv, dir := strings.Fields(name), t.TempDir()
			program := fixture.Command(t, argv[0], argv[0])
			test(t, func(script string) (string, int) {
				cmd := exec.CommandContext(t.Context(), program, argv[1:]...)
				cmd.Dir, cmd.Env, cmd.Stdin = dir, []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir}, strings.NewReader(script+"\nexit\n")
				cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // an interactive shell would take over the test's terminal
				out, err := cmd.Output()
				if cmd.ProcessState == nil {
					t.Fatal(err)
				}
				return string(out), cmd.ProcessState.ExitCode()
			})
		})
	}
}
