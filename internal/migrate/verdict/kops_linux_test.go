package verdict

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/shell"
)

func TestTheAdvisedExportRunsAKopsThatCanServeTheCluster(t *testing.T) {
	for _, tt := range []struct {
		name, last            string
		inPath, named, cached string // the versions of the binaries that this machine has
		want                  string
		missing               bool
	}{
		{name: "only 1.37", last: "1.35.1", inPath: "1.37.0", want: "1.35.1", missing: true},
		{name: "1.37 was named", last: "1.35.1", inPath: "1.37.0", named: "1.37.0", want: "1.35.1", missing: true},
		{name: "an unknown version", inPath: "1.37.0", want: kops.MigrationRelease.LatestVersion(), missing: true},
		{name: "the last one was downloaded", last: "1.35.1", inPath: "1.37.0", cached: "1.35.1", want: "1.35.1"},
		{name: "1.36 was named", last: "1.35.1", inPath: "1.37.0", named: "1.36.2", want: "1.36.2"},
		{name: "1.36 is in PATH", last: "1.35.1", inPath: "1.36.2", want: "1.36.2"},
		{name: "1.37 has updated the cluster", last: "1.37.0", inPath: "1.37.0", cached: "1.36.2", want: "1.37.0"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			t.Setenv("PATH", dir)
			t.Setenv("XDG_CACHE_HOME", dir)
			t.Setenv("KOPS", "")
			install := func(name, version string) string {
				if version == "" {
					return ""
				}
				path := filepath.Join(dir, name)
				if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(path, []byte("#!/bin/sh\necho "+version+"\n"), 0o700); err != nil {
					t.Fatal(err)
				}
				return path
			}
			install("kops", tt.inPath)
			install("muster/kops/kops-"+tt.cached, tt.cached)
			find := NamedOrInstalledKops(t.Context(), kopsbin.Open, "", install("named", tt.named))

			advice := ExportForGossip(shell.Target{Name: "atlas.k8s.local"}, tt.last, find).Advice()
			if strings.HasPrefix(advice, "install kOps "+tt.want+" as kops-"+tt.want+" ") != tt.missing {
				t.Errorf("the advice is %q; want it to begin with the installation: %t", advice, tt.missing)
			}
			if tt.missing {
				install("kops-"+tt.want, tt.want)
			}
			_, command, _ := strings.Cut(advice, "run: ")
			if out, err := exec.CommandContext(t.Context(), "/bin/sh", "-c", command).Output(); err != nil || strings.TrimSpace(string(out)) != tt.want {
				t.Errorf("%s runs kOps %q, %v; want %s", command, out, err, tt.want)
			}
		})
	}
}

func TestAdviceUsesAKopsThatIsNamedAfterItsRelease(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	t.Setenv("XDG_CACHE_HOME", dir)
	if err := os.WriteFile(filepath.Join(dir, "kops-1.35"), []byte("#!/bin/sh\necho 1.35.1\n"), 0o700); err != nil {
		t.Fatal(err)
	}

	find := InstalledKops(t.Context())
	if old, other := find("1.35.1"), find("1.36.2"); old != "kops-1.35" || other != "" {
		t.Errorf("found %q for 1.35.1, and %q for 1.36.2", old, other)
	}
}
