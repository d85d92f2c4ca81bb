//go:build kops

package cli_test

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/open"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/testing/awstest"
)

// The emulator's account has a cluster of the same name as the one on which the run began.
func TestAWSARunIsNotResumedInAnotherAccount(t *testing.T) {
	const sample, state = "gossip-1.35", "s3://kops-state"
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	name, path := awstest.LoadSample(t, awstest.Start(t), sample).Name, filepath.Join(t.TempDir(), "plan.json")
	t.Setenv("KUBECONFIG", os.DevNull)
	muster := func(exit int, want string, args ...string) {
		t.Helper()
		var out bytes.Buffer
		if code := cli.Main(append(args, name, "--state", state), strings.NewReader(""), &out, &out); code != exit || !strings.Contains(out.String(), want) {
			t.Fatalf("muster %s: exit %d; want %d and %q\n%s", strings.Join(args, " "), code, exit, want, &out)
		}
	}
	muster(cli.ExitOK, "wrote", "plan", "cluster", "-o", path)
	data, err := os.ReadFile(path)
	must(err)
	file, err := plan.Read(t.Context(), path, data, name)
	must(err)
	st, err := open.Store(t.Context(), state, open.Config{Getenv: os.Getenv})
	must(err)
	dir := store.Paths(name).Muster("runs", runstate.RunID(file))
	_, err = st.Put(t.Context(), dir+"/plan.json", data, store.Absent)
	must(err)
	j, err := journal.Open(t.Context(), st, dir+"/journal")
	must(err)
	begun, err := json.Marshal(journal.BegunDetail{Plan: file.ID, Pass: 1, Direction: journal.Forward, Identity: journal.Identity{Account: "111111111111"}})
	must(err)
	_, err = j.Append(t.Context(), journal.Writer{By: "ada", Token: 1}, journal.Entry{Kind: journal.Begun, Detail: begun})
	must(err)

	for _, command := range []string{"reconcile cluster", "reconcile cluster --shadow", "reconcile cluster --yes", "rollback --yes", "reconcile abort --yes"} {
		muster(cli.ExitUsage, "began in AWS account 111111111111, and these credentials are for 123456789012", strings.Fields(command)...)
	}
	muster(cli.ExitOK, "1 entry", "journal")
}

func TestAWSADryRunOfAnUntouchedClusterDescribesEachStep(t *testing.T) {
	name, path := awstest.LoadSample(t, awstest.Start(t), "gossip-1.35").Name, filepath.Join(t.TempDir(), "plan.json")
	t.Setenv("KUBECONFIG", os.DevNull)
	t.Setenv("KOPS", "")
	t.Setenv("PATH", t.TempDir())
	muster := func(args ...string) string {
		t.Helper()
		var out, errs bytes.Buffer
		if code := cli.Main(append(args, name, "--state", "s3://kops-state"), strings.NewReader(""), &out, &errs); code != cli.ExitOK {
			t.Fatalf("muster %s: exit %d\n%s%s", strings.Join(args, " "), code, &out, &errs)
		}
		t.Logf("muster %s\n%s", strings.Join(args, " "), &out)
		return out.String()
	}
	expect := func(text string, patterns ...string) {
		t.Helper()
		for _, pattern := range patterns {
			if !regexp.MustCompile("(?m)" + pattern).MatchString(text) {
				t.Errorf("no match for %q", pattern)
			}
		}
	}
	planned, _, _ := strings.Cut(muster("plan", "cluster", "-o", path), "\n")
	_, headline, _ := strings.Cut(planned, " for ")

	dry := muster("reconcile", "cluster", "--plan", path)
	expect(dry,
		`\ADry run\. `+regexp.QuoteMeta(headline)+`$`,
		`^ +kops update cluster .*--instance-group-roles=node .*--yes$`,
		`^ +- spec.topology.dns.type: Private\n +\+ spec.topology.dns.type: None$`,
		`^ +~ launch template nodes-us-east-1a`,
		`\(roll-workers\)\n(?: {7}.*\n)* +-/\+ \d+ instances? of nodes-us-east-1a: i-\w+`,
		`\(scrub\)  \[needs approval; no rollback afterwards\]\n(?: {7}.*\n)* +- launch template version`,
		`^missing   .*kops`,
		`^Not ready: 2 requirements are missing\. Nothing was changed\.\n\z`)
	expect(dry, `^ +~ etcd cluster main \(pin version `, `^ +~ IAM role nodes\.atlas\.k8s\.local `)
	if strings.Contains(dry, "nothing to do") || strings.Contains(dry, "add --yes") {
		t.Error("the dry run says that a step has nothing to do, or suggests --yes")
	}
	expect(muster("reconcile", "cluster", "--plan", path, "-o", "json"), `"instances": \[`, `"specDiff": \[`, `"changes": \[`, `"noRollback": true`, `"ready": false`)

	shadow := muster("reconcile", "cluster", "--plan", path, "--shadow")
	expect(shadow, `^ +not yet   the control plane's launch templates`, `^ +not yet   spec.topology.dns.type is None`, `^missing   .*kops`, `^Not ready: .*\n\z`)
	if failed := regexp.MustCompile(`(?m)^ *failed .*`).FindString(shadow); failed != "" {
		t.Errorf("an untouched cluster has %q", failed)
	}
}
