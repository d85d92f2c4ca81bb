package upgrade_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// kopsBinary runs the real binaries against the fake.
type kopsBinary struct {
	dir  string // has kops-1.35 and so on
	env  []string
	fake *fake
}

func newKops(t *testing.T) kopsBinary {
	t.Helper()
	dir := fixture.Env(t, "KOPS_BINARIES")
	f, home := newFake(t), t.TempDir()
	trusted := filepath.Join(home, "ca.pem")
	if err := os.WriteFile(trusted, f.caPEM, 0o600); err != nil {
		t.Fatal(err)
	}
	return kopsBinary{dir: dir, fake: f, env: []string{
		"HOME=" + home, "TMPDIR=" + home, "KOPS_STATE_STORE=s3://state", "KOPS_FEATURE_FLAGS=-ImageDigest",
		"AWS_ENDPOINT_URL=" + f.url, "AWS_REGION=us-east-1", "AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test", "AWS_EC2_METADATA_DISABLED=true",
		"S3_ENDPOINT=" + f.url, "S3_ACCESS_KEY_ID=test", "S3_SECRET_ACCESS_KEY=test",
		"HTTP_PROXY=" + f.url, "HTTPS_PROXY=" + f.url, "SSL_CERT_FILE=" + trusted, "SSL_CERT_DIR=" + home,
		"KOPS_ARCH=amd64", "GOGC=400", // save CPU time
	}}
}

// notAVerdict matches errors that are about the fake or the machine, and not about the spec.
var notAVerdict = regexp.MustCompile(`operation error|dial tcp|proxyconnect|x509|determine hash|staged your files|deadline exceeded|not found|panic:`)

// run runs kOps on a cluster and returns the cluster as it is afterwards, and the error that kOps ended with, if any. err is
// a failure of the test's own setup.
func (k kopsBinary) run(ctx context.Context, release kops.Release, before files, args ...string) (after files, refusal string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, filepath.Join(k.dir, "kops-"+release.String()), args...)
	cmd.Env = k.env
	stderr := &taskLog{stop: cancel}
	cmd.Stderr = stderr
	k.fake.replace(before)
	err = cmd.Run()
	after, unexpected := k.fake.replace(nil)
	refusal = stderr.stalledOn
	if cmd.ProcessState.ExitCode() == 1 {
		_, refusal, _ = strings.Cut(stderr.text, "Error: ")
	}
	switch {
	case len(unexpected) > 0:
		err = fmt.Errorf("the fake has no answer to %q", unexpected)
	case err == nil:
		return after, "", nil
	case refusal != "" && !notAVerdict.MatchString(refusal):
		return after, strings.TrimSpace(refusal), nil
	}
	return nil, "", fmt.Errorf("kOps %s gave no verdict: %w\n%s", release, err, stderr.text)
}

// taskLog collects kOps's log, and stops kOps when only failing tasks are left. kOps would retry them for ten minutes and then
// fail, since the fake's answers never change.
type taskLog struct {
	stop      func()
	text      string
	stalledOn string // the error of the last task
}

var stalled = regexp.MustCompile(`remaining to succeed\): (.*)\n.*Continuing to run`)

func (l *taskLog) Write(p []byte) (int, error) {
	l.text += string(p)
	if m := stalled.FindStringSubmatch(l.text); m != nil {
		l.stalledOn = m[1]
		l.stop()
	}
	return len(p), nil
}

// preview returns why a release refuses to update a cluster; empty if it would.
func (k kopsBinary) preview(ctx context.Context, release kops.Release, f files) (refusal string, err error) {
	_, refusal, err = k.run(ctx, release, f, "update", "cluster", "--name", clusterName)
	return refusal, err
}
