package cli_test

import (
	"bytes"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/muster-dev/muster/internal/cli"
)

// Sends each signal while muster waits on an empty pipe. Once the pipe can be opened for writing, muster has reached
// that read.
func TestSignalsEndACommandInOrder(t *testing.T) {
	// Under nohup this test ignores SIGHUP, and so would what it starts, unless it listens itself.
	heard := make(chan os.Signal, 1)
	signal.Notify(heard, syscall.SIGHUP)
	defer signal.Stop(heard)
	for _, s := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP} {
		t.Run(s.String(), func(t *testing.T) {
			pipe := filepath.Join(t.TempDir(), "pipe")
			if err := syscall.Mkfifo(pipe, 0o600); err != nil {
				t.Fatal(err)
			}
			var errs bytes.Buffer
			cmd := exec.CommandContext(t.Context(), "muster", "plan", "-f", pipe)
			cmd.Stderr = &errs
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			writer, err := os.OpenFile(pipe, os.O_WRONLY, 0)
			if err != nil {
				t.Fatal(err)
			}
			defer writer.Close()
			if err := cmd.Process.Signal(s); err != nil {
				t.Fatal(err)
			}
			_ = cmd.Wait() // its exit code is checked
			if got := cmd.ProcessState.ExitCode(); got != cli.ExitInterrupted || errs.String() != "muster: interrupted\n" {
				t.Errorf("got %v and %q, want exit code %d and one line", cmd.ProcessState, errs.String(), cli.ExitInterrupted)
			}
		})
	}
}

func TestNohupSurvivesSIGHUP(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	cmd := exec.CommandContext(t.Context(), "sh", "-c", `trap "" HUP; exec muster plan -f "$0"`, pipe)
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	writer, err := os.OpenFile(pipe, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	if err := writer.Close(); err != nil {
		t.Fatal(err)
	}
	_ = cmd.Wait()
	if got := cmd.ProcessState.ExitCode(); got != cli.ExitUsage {
		t.Errorf("got %v and %q, want that the empty manifest was read and refused", cmd.ProcessState, &out)
	}
}
