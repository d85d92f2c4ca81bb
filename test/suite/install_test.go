//go:build unix && full

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// The line installs from a local repository with this checkout's history. It compiles all of Muster again.
func TestREADMEsLineInstallsItsCommit(t *testing.T) {
	t.Chdir(fixture.Path("."))
	r := repository{t}
	if r.git("rev-parse", "--is-shallow-repository") == "true" {
		fixture.Missing(t, "this clone lacks older commits; run git fetch --unshallow")
	}

	lines := regexp.MustCompile(`(?m)^    (go install \S+@(\S+))$`).FindAllStringSubmatch(r.read("README.md"), -1)
	if len(lines) != 1 {
		t.Fatalf("README has %d lines with go install, want 1", len(lines))
	}
	line, revision := lines[0][1], lines[0][2]

	home := t.TempDir()
	origin := filepath.Join(home, "origin.git")
	r.git("init", "--bare", "--initial-branch=main", origin)
	r.git("push", origin, "HEAD:refs/heads/main")
	commit := r.git("-C", origin, "rev-parse", "--short=12", revision+"^{commit}")

	run := newOutsideShell(t, home, origin)
	run(line)

	if version := run("bin/muster version"); !strings.Contains(version, "Built from commit "+commit+".") {
		t.Errorf("muster version does not name %s:\n%s", commit, version)
	}

	recommended, err := readRecommendation()
	r.must(err)
	if recommended.Commit == "" || len(recommended.NotRepeated) > 0 {
		return
	}

	// On Hetzner, the closest test is always a row of the matrix.
	r.write(filepath.Join(home, "cluster.yaml"), hetznerCluster)
	text := strings.Join(strings.Fields(run("bin/muster plan -f cluster.yaml --kops-version 1.35.1")), " ")
	if !strings.Contains(text, "Tested on") || strings.Contains(text, "earlier commit") {
		t.Errorf("the binary does not know that the tests ran on its code:\n%s", text)
	}
}

const hetznerCluster = `apiVersion: kops.k8s.io/v1alpha2
kind: Cluster
metadata: {name: atlas.k8s.local}
spec:
  cloudProvider: hetzner
  api: {loadBalancer: {type: Public}}
  networking: {cilium: {}}
  networkCIDR: 10.80.0.0/16
  subnets: [{name: fsn1, type: Public, zone: fsn1}]
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: control-plane}
spec: {role: ControlPlane, minSize: 1, maxSize: 1, subnets: [fsn1], image: ubuntu-24.04}
---
apiVersion: kops.k8s.io/v1alpha2
kind: InstanceGroup
metadata: {name: nodes}
spec: {role: Node, minSize: 2, maxSize: 2, subnets: [fsn1], image: ubuntu-24.04}
`

// newOutsideShell returns a function that runs a command line in a directory, where git takes Muster from origin instead of GitHub.
// Go gets a module cache of its own there, and copies the other modules from this machine's.
func newOutsideShell(t *testing.T, dir, origin string) func(line string) (output string) {
	settings, err := output(t.Context(), "go", "env", "GOMODCACHE", "GOPROXY")
	if err != nil {
		t.Fatal(err)
	}
	cache, proxy, _ := strings.Cut(strings.TrimSpace(settings), "\n")

	env := append(os.Environ(),
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://"+origin+".insteadOf", "GIT_CONFIG_VALUE_0=https://github.com/muster-dev/muster",
		"GIT_ALLOW_PROTOCOL=file", "GOPRIVATE=github.com/muster-dev", "GOSUMDB=off",
		"GOPROXY=file://"+cache+"/cache/download,"+proxy, "GOMODCACHE="+dir+"/modules", "GOBIN="+dir+"/bin",
		"GOFLAGS=-trimpath -modcacherw", // so that the build cache applies, and the directory can be removed
	)

	return func(line string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "sh", "-c", line)
		cmd.Dir, cmd.Env = dir, env

		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", line, err, out)
		}
		return string(out)
	}
}
