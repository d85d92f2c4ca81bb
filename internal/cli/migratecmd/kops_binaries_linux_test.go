package migratecmd

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/muster-dev/muster/internal/cli/console"
	"github.com/muster-dev/muster/internal/kops"
)

// unpinned is a version of which Muster has no checksum, so that a test can serve it.
const unpinned = "1.35.99"

// earlierPatch is not the latest patch of its release, but can migrate.
const earlierPatch = "1.36.2"

func printsVersion(version string) []byte { return []byte("#!/bin/sh\necho " + version + "\n") }

func TestABinaryThatIsNamedNeedsNoCacheDirectory(t *testing.T) {
	t.Setenv("HOME", "")
	t.Setenv("XDG_CACHE_HOME", "")
	o, cmd := reconcileOptions{downloads: new(kopsDownloads)}, new(cobra.Command)
	o.addExecutorFlags(cmd)
	if err := cmd.ParseFlags([]string{"--kops-before", "old"}); err != nil {
		t.Fatal(err)
	}
	if err := o.parseSettings(cmd); err != nil {
		t.Fatal(err)
	}
	if missing, err := o.findKops(t.Context(), console.Streams{}, localFlags{}, kopsToRollBack("1.35.1")); len(missing) > 0 || err != nil {
		t.Errorf("missing %v, %v", missing, err)
	}
}

func TestFindKops(t *testing.T) {
	latest := kops.MigrationRelease.LatestVersion()
	mirror := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch body := printsVersion(unpinned); {
		case strings.HasSuffix(r.URL.Path, ".sha256"):
			fmt.Fprintf(w, "%x\n", sha256.Sum256(body))
		default: // for a pinned version, too
			w.Write(body)
		}
	}))
	defer mirror.Close()
	for name, tt := range map[string]struct {
		files      map[string]string // versions, by path below the home directory
		last       string            // the kOps that last updated the cluster
		remembered string            // --kops of the run
		download   bool
		want       string // --kops and --kops-before
		missing    int
		err        string
	}{
		"1.37 in PATH":                 {files: map[string]string{"bin/kops": "1.37.0"}, last: "1.35.1", want: " ", missing: 2},
		"the old one in PATH":          {files: map[string]string{"bin/kops": "1.35.1"}, last: "1.35.1", want: " bin/kops", missing: 1},
		"another patch in PATH":        {files: map[string]string{"bin/kops": "1.35.0"}, last: "1.35.1", want: " ", missing: 2},
		"a patch with regressions":     {files: map[string]string{"bin/kops": "1.36.0"}, last: "1.35.1", want: " ", missing: 2},
		"a later patch in PATH":        {files: map[string]string{"bin/kops": "1.36.99"}, last: "1.35.1", want: "bin/kops ", missing: 1},
		"hybrid":                       {files: map[string]string{"bin/kops": latest}, last: latest, want: "bin/kops bin/kops"},
		"a later patch has updated it": {files: map[string]string{"bin/kops": latest}, last: "1.36.99", want: " ", missing: 2},
		"an earlier patch in PATH":     {files: map[string]string{"bin/kops": earlierPatch}, last: "1.35.1", want: "bin/kops ", missing: 1},
		"an earlier patch by its name": {
			files: map[string]string{"bin/kops-" + earlierPatch: earlierPatch}, last: "1.35.1", want: "bin/kops-" + earlierPatch + " ", missing: 1,
		},
		"an earlier patch than the cluster's": {files: map[string]string{"bin/kops": earlierPatch}, last: latest, want: " ", missing: 2},
		"an earlier patch is cached": {
			files: map[string]string{"muster/kops/kops-" + earlierPatch: earlierPatch}, last: "1.35.1", want: "muster/kops/kops-" + earlierPatch + " ", missing: 1,
		},
		"both patches are cached": {
			files: map[string]string{"muster/kops/kops-" + earlierPatch: earlierPatch, "muster/kops/kops-" + latest: latest}, last: earlierPatch,
			want: "muster/kops/kops-" + latest + " muster/kops/kops-" + earlierPatch,
		},
		"named after their versions": {
			files: map[string]string{"bin/kops": "1.37.0", "bin/kops-1.36": latest, "bin/kops-1.35.1": "1.35.1"}, last: "1.35.1",
			want: "bin/kops-1.36 bin/kops-1.35.1",
		},
		"named after other versions": {files: map[string]string{"bin/kops-1.36": "1.37.0", "bin/kops-1.35": "1.35.0"}, last: "1.35.1", want: " ", missing: 2},
		"cached": {
			files: map[string]string{"muster/kops/kops-" + latest: latest, "muster/kops/kops-1.35.1": "1.35.1"}, last: "1.35.1",
			want: "muster/kops/kops-" + latest + " muster/kops/kops-1.35.1",
		},
		"the run's comes first": {
			files: map[string]string{"own": "1.36.1", "bin/kops": latest}, remembered: "own", last: latest, want: "own bin/kops",
		},
		"the run's no longer exists": {files: map[string]string{"bin/kops": latest}, remembered: "own", last: latest, want: "bin/kops bin/kops"},
		"downloaded": {
			files: map[string]string{"bin/kops": latest}, last: unpinned, download: true, want: "bin/kops muster/kops/kops-" + unpinned,
		},
		"a wrong download": {last: unpinned, download: true, want: " ", missing: 2, err: "checksum"},
	} {
		t.Run(name, func(t *testing.T) {
			home := t.TempDir()
			t.Setenv("XDG_CACHE_HOME", home)
			t.Setenv("PATH", filepath.Join(home, "bin"))
			t.Setenv("KOPS", "")
			for path, version := range tt.files {
				path = filepath.Join(home, path)
				if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, printsVersion(version), 0o755)); err != nil {
					t.Fatal(err)
				}
			}
			o, cmd := reconcileOptions{downloads: &kopsDownloads{allowed: tt.download, mirror: mirror.URL}}, new(cobra.Command)
			o.addExecutorFlags(cmd)
			if err := o.parseSettings(cmd); err != nil {
				t.Fatal(err)
			}
			var local localFlags
			if tt.remembered != "" {
				local.flags = map[string]localFlag{kopsFlag: {Values: []string{filepath.Join(home, tt.remembered)}}}
			}
			var said strings.Builder
			missing, err := o.findKops(t.Context(), console.Streams{Err: &said}, local, kopsToStart(kops.MigrationRelease, tt.last)...)
			got := strings.ReplaceAll(o.flags.Kops+" "+o.flags.KopsBefore, home+"/", "")
			if got != tt.want || len(missing) != tt.missing || (err != nil) != (tt.err != "") || err != nil && !strings.Contains(err.Error(), tt.err) {
				t.Errorf("found %q, missing %v, %v; want %q, %d missing, error %q", got, missing, err, tt.want, tt.missing, tt.err)
			}
			if want := tt.download && err == nil; strings.Contains(said.String(), "published .sha256") != want {
				t.Errorf("it said %q; want the source of the checksum: %t", &said, want)
			}
			if strings.ContainsAny(said.String(), "\r\x1b") {
				t.Errorf("it wrote control characters, although there is no terminal: %q", &said)
			}
		})
	}
}

func TestARunKeepsThePatchWithWhichItHasUpdatedTheCluster(t *testing.T) {
	latest := kops.MigrationRelease.LatestVersion()
	for _, tt := range []struct{ original, last, want string }{
		{"1.35.1", "1.35.1", latest},
		{"1.35.1", earlierPatch, earlierPatch},
		{earlierPatch, earlierPatch, latest},
		{earlierPatch, latest, latest},
	} {
		if got := kopsToResume(kops.MigrationRelease, tt.original, tt.last).version; got != tt.want {
			t.Errorf("a run from kOps %s, of a cluster that now has %s, downloads %s; want %s", tt.original, tt.last, got, tt.want)
		}
	}
}
