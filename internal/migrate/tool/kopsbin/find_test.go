package kopsbin

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/kops"
)

func writeFile(t *testing.T, content string, mode os.FileMode) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), mode); err != nil {
		t.Fatal(err)
	}
	return path
}

func fakeKops(t *testing.T, version string) string {
	return writeFile(t, "#!/bin/sh\necho "+version+"\n", 0o700)
}

func TestKopsIsFoundAndItsReleaseChecked(t *testing.T) {
	right, old := fakeKops(t, "v1.36.2"), fakeKops(t, "1.35.2")
	t.Setenv("PATH", t.TempDir())
	for _, tt := range []struct{ name, given, env, want string }{
		{"the path that was given", right, old, ""},
		{"the environment's", "", right, ""},
		{"another release", old, "", "is kOps 1.35.2, but the plan needs kOps 1.36; pass that binary with --kops, or use muster migrate"},
		{"an unknown release", fakeKops(t, "1.41.0"), "", "is kOps 1.41.0, but the plan needs kOps 1.36"},
		{"no kops", fakeKops(t, "hello"), "", "is it kops?"},
		{"none at the environment's", "", "./none", "no kops at ./none ($KOPS); pass"},
		{"none anywhere", "", "", "no kops in PATH; pass kOps 1.36 with --kops or $KOPS, or use muster migrate, which downloads it"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Setenv("KOPS", tt.env)
			k, err := Opener(Open).Find(t.Context(), tt.given, "s3://x", kops.MigrationRelease)
			switch {
			case tt.want == "" && (err != nil || k.Path != right || k.Version != "1.36.2"):
				t.Errorf("got %+v, %v", k, err)
			case tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want)):
				t.Errorf("got %v, want %s", err, tt.want)
			}
		})
	}
}

func TestOpenAcceptsAnyRelease(t *testing.T) {
	for version, want := range map[string]kops.Release{"1.28.7": 28, "1.41.0-beta.1": 41} {
		if k, is, err := Open(t.Context(), fakeKops(t, version), "s3://x"); err != nil || k.Version != version || is != want {
			t.Errorf("%s: got %+v, %v, %v", version, k, is, err)
		}
	}
}

func TestEveryLookupSaysWhatIsWrongWithTheFile(t *testing.T) {
	plain := writeFile(t, "#!/bin/sh\n", 0o600)
	t.Chdir(filepath.Dir(plain))
	t.Setenv("PATH", t.TempDir())
	for path, want := range map[string]string{
		"./file":                        "./file is not executable; run: chmod +x ./file",
		"file":                          "for the file in this directory, pass ./file",
		"kops-old":                      "no kops named kops-old in PATH",
		"./none":                        "no kops at ./none; ",
		t.TempDir():                     "is a directory",
		writeFile(t, "\x00\x01", 0o700): "does not run on this system",
	} {
		_, find := Opener(Open).Find(t.Context(), path, "s3://x", kops.MigrationRelease)
		_, release := FindRelease(t.Context(), path, "s3://x", kops.MigrationRelease)
		_, rollback := Opener(Open).FindForRollback(t.Context(), path, "s3://x", cluster.None, nil, "1.35.2")
		for _, err := range []error{find, release, rollback} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %s", path, err, want)
			}
		}
	}
}
