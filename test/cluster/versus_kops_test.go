package cluster

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
)

// rollingUpdate is a running or finished kops rolling-update.
type rollingUpdate struct {
	cmd              *exec.Cmd
	failedValidation chan struct{} // closed at the first validation that fails
	ended            chan struct{}

	mu  sync.Mutex // guards out
	out strings.Builder
}

// startKops starts the rolling update of the workers. It may outlive a subtest.
func (v *versus) startKops(env []string, flags ...string) *rollingUpdate {
	v.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	args := append([]string{"rolling-update", "cluster", "--yes", "--instance-group-roles=node", "--use-kubeconfig"}, flags...)
	k := &rollingUpdate{cmd: exec.CommandContext(ctx, os.Getenv("KOPS"), args...), failedValidation: make(chan struct{}), ended: make(chan struct{})}
	v.root.Cleanup(cancel)
	output, err := k.cmd.StdoutPipe()
	v.must(err)
	k.cmd.Env, k.cmd.Stderr = append(os.Environ(), env...), k.cmd.Stdout
	v.must(k.cmd.Start())
	go func() {
		defer close(k.ended)
		failed := sync.OnceFunc(func() { close(k.failedValidation) })
		for lines := bufio.NewScanner(output); lines.Scan(); {
			k.mu.Lock()
			k.out.WriteString(lines.Text() + "\n")
			k.mu.Unlock()
			if strings.Contains(lines.Text(), "Cluster did not pass validation") {
				failed()
			}
		}
		_ = k.cmd.Wait() // the exit code is read from ProcessState
	}()
	return k
}

func (k *rollingUpdate) output() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.out.String()
}

// wantExit waits for the end, logs the output, and checks the exit code.
func (k *rollingUpdate) wantExit(t *testing.T, want int) {
	t.Helper()
	<-k.ended
	code := k.cmd.ProcessState.ExitCode()
	t.Logf("$ kops %s\n%s[exit %d]", strings.Join(k.cmd.Args[1:], " "), k.output(), code)
	if code != want {
		t.Errorf("kops exits %d; want %d", code, want)
	}
}
