package awake

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// fake returns a shell script in the place of caffeinate. No test runs the real one.
func fake(t *testing.T, script string) Caffeinate {
	t.Helper()

	path := filepath.Join(t.TempDir(), "caffeinate")
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"+script+"\n"), 0o700); err != nil {
		t.Fatal(err)
	}

	return Caffeinate(path)
}

func TestOnlyAMacIsKeptAwake(t *testing.T) {
	for goos, want := range map[string]Caffeinate{"darwin": "/usr/bin/caffeinate", "linux": "", "windows": ""} {
		if got := For(goos); got != want {
			t.Errorf("on %s, the program is %q, want %q", goos, got, want)
		}
	}
}

func TestAFakeCaffeinateOutlastsAnInterruptAndEndsWithTheWork(t *testing.T) {
	c := fake(t, `echo "$$ $*" > "$0.tmp" && mv "$0.tmp" "$0.call"; exec sleep 600`)
	ctx, interrupt := context.WithCancel(t.Context())
	interrupt()

	var pid int
	c.During(ctx, func(text string) { t.Errorf("warning: %s", text) }, func() {
		var call []byte
		for deadline := time.Now().Add(20 * time.Second); len(call) == 0 && time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
			call, _ = os.ReadFile(string(c) + ".call")
		}

		var watched int
		if _, err := fmt.Sscanf(string(call), "%d -i -w %d\n", &pid, &watched); err != nil || watched != os.Getpid() {
			t.Fatalf("the process and its arguments are %q, want -i -w %d", call, os.Getpid())
		}
		if group, err := syscall.Getpgid(pid); err != nil || group == syscall.Getpgrp() {
			t.Errorf("caffeinate has ended, or Ctrl-C would end it: process group %d, %v", group, err)
		}
	})

	if err := syscall.Kill(pid, 0); err == nil {
		t.Error("caffeinate has outlived the work")
	}
}

func TestTheWorkGoesOnIfAFakeCaffeinateFails(t *testing.T) {
	for want, c := range map[string]Caffeinate{
		"no such file or directory. Do not let it sleep":          Caffeinate(filepath.Join(t.TempDir(), "caffeinate")),
		"caffeinate has exited: a complaint. Do not let it sleep": fake(t, "echo a complaint >&2; exit 1"),
		"caffeinate has exited: signal: killed. Do not":           fake(t, "kill -9 $$"),
		"caffeinate has exited. Do not":                           fake(t, "exit 0"),
	} {
		warnings := make(chan string, 1)
		var got string
		c.During(t.Context(), func(text string) { warnings <- text }, func() {
			select {
			case got = <-warnings:
			case <-time.After(20 * time.Second):
			}
		})

		if !strings.Contains(got, want) {
			t.Errorf("the warning is %q, want %q in it", got, want)
		}
	}
}
