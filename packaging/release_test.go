//go:build binaries && full

package packaging_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// A dist is a directory that make dist or make packages has filled.
type dist struct{ dir, version string }

func (d dist) deb(name string) string {
	return filepath.Join(d.dir, name+"_"+d.version+"_"+runtime.GOARCH+".deb")
}

// checksums returns SHA256SUMS by file name.
func (d dist) checksums(t *testing.T) map[string]string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(d.dir, "SHA256SUMS"))
	if err != nil {
		t.Fatal(err)
	}
	sums := make(map[string]string)
	for line := range strings.Lines(string(text)) {
		sum, name, _ := strings.Cut(strings.TrimSpace(line), "  ")
		sums[name] = sum
	}
	return sums
}

// checkChecksums checks that SHA256SUMS has the right hash of each file, and names no other.
func (d dist) checkChecksums(t *testing.T) {
	t.Helper()
	entries, err := os.ReadDir(d.dir)
	if err != nil {
		t.Fatal(err)
	}
	sums, notPublished := d.checksums(t), []string{"SHA256SUMS", "artifacts.json", "config.yaml", "metadata.json"}
	for _, e := range entries {
		if e.IsDir() || slices.Contains(notPublished, e.Name()) {
			continue
		}
		data, err := os.ReadFile(filepath.Join(d.dir, e.Name()))
		if got := fmt.Sprintf("%x", sha256.Sum256(data)); err != nil || got != sums[e.Name()] {
			t.Errorf("%s has SHA-256 %s (%v); SHA256SUMS has %q", e.Name(), got, err, sums[e.Name()])
		}
		delete(sums, e.Name())
	}
	if len(sums) > 0 {
		t.Errorf("SHA256SUMS names files that are not there: %v", sums)
	}
}

// An installation is an unpacked release, outside the checkout.
type installation struct{ bin, examples, home string }

func (d dist) unpackDebs(t *testing.T) installation {
	t.Helper()
	root, dpkg := t.TempDir(), fixture.Command(t, "dpkg-deb", "dpkg")
	for _, name := range []string{"muster", "muster-agent", "muster-peer"} {
		mustRun(t, exec.Command(dpkg, "--extract", d.deb(name), root))
	}
	return installation{bin: filepath.Join(root, "usr/bin"), examples: filepath.Join(root, "usr/share/doc/muster/examples"), home: t.TempDir()}
}

// command returns a command whose PATH has nothing but the installation.
func (i installation) command(t *testing.T, binary string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), filepath.Join(i.bin, binary), args...)
	cmd.Dir, cmd.Env = i.home, []string{"PATH=" + i.bin, "HOME=" + i.home, "TMPDIR=" + os.TempDir()}
	cmd.Env = append(cmd.Env, "KOPS_STATE_STORE=file://"+i.home, "KOPS_CLUSTER_NAME=atlas.k8s.local")
	return cmd
}

func mustRun(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}

// checkInstall checks that muster install, without a hash, writes the URL and the checksum of each muster-agent of the release.
func (d dist) checkInstall(t *testing.T, i installation) {
	t.Helper()
	for _, binary := range []string{"muster", "muster-agent", "muster-peer"} {
		if got, want := mustRun(t, i.command(t, binary, "version")), binary+" v"+d.version+"\n"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	mustRun(t, i.command(t, "muster", "create", "cluster", "--cloud=aws", "--zones=us-east-1a", "--kubernetes-version=1.34.2", "--yes"))
	for flag, dir := range map[string]string{
		"--mirror=":                     "https://github.com/muster-dev/muster/releases/download/v" + d.version,
		"--mirror=http://127.0.0.1/dir": "http://127.0.0.1/dir",
	} {
		mustRun(t, i.command(t, "muster", "install", "--via=kops", "--program=muster-agent", flag, "--yes"))
		spec, agents := strings.Join(strings.Fields(mustRun(t, i.command(t, "muster", "export", "cluster"))), " "), 0
		for name, sum := range d.checksums(t) {
			if !strings.HasPrefix(name, "muster-agent-linux-") {
				continue
			}
			if agents++; !strings.Contains(spec, fmt.Sprintf("url='%s/%s' sum='%s'", dir, name, sum)) {
				t.Errorf("%s: the spec lacks %s/%s with SHA-256 %s:\n%s", flag, dir, name, sum, spec)
			}
		}
		if agents == 0 {
			t.Error("the release has no muster-agent for nodes to download")
		}
	}
}
