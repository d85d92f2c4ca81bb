package cluster

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// binaryPath returns where one of Muster's binaries is.
func binaryPath(name string) string { return filepath.Join(os.Getenv("MUSTER_BIN"), name) }

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// eventually repeats a check until it succeeds.
func eventually(t *testing.T, timeout time.Duration, what string, check func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	for {
		err := check(ctx)
		if err == nil {
			return
		}
		select {
		case <-ctx.Done():
			t.Fatalf("not within %v: %s: %v", timeout, what, err)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// script writes an executable shell script.
func (s *setup) script(name, text string) string {
	s.Helper()
	path := filepath.Join(s.TempDir(), name)
	if err := os.WriteFile(path, []byte("#!/bin/sh\n"+text+"\n"), 0o700); err != nil {
		s.Fatal(err)
	}
	return path
}
