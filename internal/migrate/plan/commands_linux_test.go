package plan

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/testing/shelltest"
)

// fakeProgram logs its call with the arguments, prints two lines, and fails with code 7 if it is call number $FAIL_AT.
const fakeProgram = `#!/bin/sh
[ "${0##*/}" != rm ] || exec echo "removed <$2>" >&3
[ "$2" != check ] && [ "${0##*/}" != xargs ] || while read -r _; do :; done
read -r n <calls; n=$((n + 1)); echo $n >calls
printf '<%s>' "${0##*/}" "$@" >&3; echo >&3
[ $n != "$FAIL_AT" ] || exit 7
printf 'a b\nc\n'
`

// installFakePrograms returns a directory with each program that steps call.
func installFakePrograms(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range []string{"kops", "old_kops", "terraform", "muster", "aws", "kubectl", "xargs", "rm"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(fakeProgram), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestTheCommandsOfAStepStopAtTheFirstFailureAndHaveItsExitCode(t *testing.T) {
	p, programs := viaTerraform(cluster.AWS, Balancer), installFakePrograms(t)
	w := Workspace{
		State: "s3://state", Region: "us-test-1", Context: "prod $1", KopsBefore: "old_kops",
		Dir: "ada's infra/kops", Root: "ada's infra", Module: `module.kops["prod eu"]`,
		Addresses: []netip.Addr{netip.MustParseAddr("172.20.0.9")}, Ports: []int{443, 3988, 4003}, Workers: []Worker{{"i-0a", "i-0a"}, {"i-0b", "a'; b"}},
	}
	shelltest.Each(t, func(t *testing.T, run shelltest.Run) {
		var log strings.Builder
		for _, step := range append(p.steps(), p.rollbackSteps()...) {
			if step.terraform == nil {
				continue
			}
			script := strings.Join(p.Commands(step.ID, w), "\n")
			calls := func(failAt int) (out string, n, code int) {
				out, code = run(fmt.Sprintf("export FAIL_AT=%d PATH=%s:$PATH; exec 3>&1; echo 0 >calls\n%s", failAt, programs, script))
				if strings.Contains(out, "<terraform>") && !strings.HasSuffix(out, "removed <ada's infra/muster.tfplan>\n") {
					t.Errorf("%s leaves Terraform's plan behind:\n%s", step.ID, out)
				}
				return out, strings.Count("\n"+out, "\n<"), code
			}
			out, all, code := calls(0)
			if log.WriteString(out); all == 0 || code != 0 {
				t.Fatalf("%s: %d calls, exit code %d:\n%s", step.ID, all, code, script)
			}
			for failAt := 1; failAt <= all; failAt++ {
				if out, n, code := calls(failAt); n != failAt || code != 7 {
					t.Errorf("%s, with a failure of call %d: exit code %d after\n%s", step.ID, failAt, code, out)
				}
			}
		}
		checkArguments(t, log.String())
	})
}

func checkArguments(t *testing.T, log string) {
	t.Helper()
	if word := regexp.MustCompile(`\b(DIR|NODE|ADDRESS|GROUP|OLD_KOPS|MANIFEST|STATE)\b`).FindString(log); word != "" {
		t.Errorf("a command has the placeholder %s", word)
	}
	for program, want := range map[string]string{"<kops>": "<--state><s3://state>", "<kubectl>": "<--context><prod $1>", "<aws>": "<--region><us-test-1>"} {
		for call := range strings.Lines(log) {
			if strings.HasPrefix(call, program) && !strings.Contains(call, want) {
				t.Errorf("%s lacks %s", call, want)
			}
		}
	}
	for _, want := range []string{"<-chdir=ada's infra><plan><-out=muster.tfplan><a b><c>", `<module.kops["prod eu"]>`, "nc -zw5 172.20.0.9 4003"} {
		if !strings.Contains(log, want) {
			t.Errorf("no call has %s", want)
		}
	}
}
