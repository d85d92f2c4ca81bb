package lab

import (
	"context"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/rehearse/lab/proc"
)

// The agent holds a pipe open, and the kubelet reports when that closes. Killing other processes takes the time that a
// busy machine would.
func TestNoProberSeesItsOwnNodeLosePower(t *testing.T) {
	l, m := supervised(t, Peer, "exec sleep 600")
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	pipe := m.path("pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	rounds := 100
	if testing.Short() {
		rounds = 20
	}
	for round := range rounds {
		scripts := map[Component]string{
			Agent:   `exec sleep 600 >"$0"`,
			Kubelet: `exec <"$0"; echo connected; read line; echo refused`,
		}
		for i := range 30 {
			scripts[Component(fmt.Sprint("other-", i, "-"))] = "exec sleep 600"
		}
		for p, script := range scripts {
			process, err := l.sup.Start(ctx, proc.Spec{Name: string(p), Path: "/bin/sh", Args: []string{"-c", script, pipe}, LogFile: m.path(fmt.Sprint(p, round))})
			if err != nil {
				t.Fatal(err)
			}
			m.running[p] = process
		}
		kubelet := m.running[Kubelet]
		if err := poll(ctx, func() (bool, error) { return strings.Contains(kubelet.Tail(2), "connected"), nil }); err != nil {
			t.Fatal(err)
		}
		if err := m.powerOff(ctx); err != nil {
			t.Fatal(err)
		}
		if strings.Contains(kubelet.Tail(2), "refused") {
			t.Fatalf("round %d: the kubelet outlived the agent", round)
		}
	}
}
