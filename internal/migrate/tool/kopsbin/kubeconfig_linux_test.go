package kopsbin

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/kops"
)

func TestKopsGetsTheKubeconfigOfTheRun(t *testing.T) {
	path := filepath.Join(t.TempDir(), "kops")
	if err := os.WriteFile(path, []byte("#!/bin/sh\n[ $1 = version ] && echo 1.36.0 || echo $KUBECONFIG\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KUBECONFIG", "staging")
	k, err := Opener(Open).Find(t.Context(), path, "s3://state", kops.MigrationRelease)
	if err != nil {
		t.Fatal(err)
	}
	k.Kubeconfig = "production"
	var lines []string
	if err := k.Run(t.Context(), []string{"update"}, func(line string) { lines = append(lines, line) }); err != nil || !slices.Contains(lines, LogPrefix+"production") {
		t.Errorf("kops printed %q, %v; want production", lines, err)
	}
}
