package cli_test

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cli"
)

func TestTheDocumentedStepsAreThoseOfThePlans(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(root, "docs", "reference", "steps.md"))
	if err != nil {
		t.Fatal(err)
	}
	numberAndID := regexp.MustCompile("(\\d+) (?:\\| )?`([a-z-]+)`")
	for kops, heading := range map[string]string{"1.35": "## From gossip", "1.36": "## From hybrid"} {
		var out bytes.Buffer
		args := []string{"plan", "-f", filepath.Join(root, "examples", "atlas.k8s.local.yaml"), "--kops-version", kops}
		if code := cli.Main(args, strings.NewReader(""), &out, &out); code != cli.ExitOK {
			t.Fatalf("exit code %d: %s", code, &out)
		}
		planned, documented := map[string]string{}, map[string]string{}
		for _, m := range regexp.MustCompile(`(?m)^ +(\d+)  .*\(([a-z-]+)\)`).FindAllStringSubmatch(out.String(), -1) {
			planned[m[2]] = m[1]
		}
		_, section, _ := strings.Cut(string(page), heading)
		section, _, _ = strings.Cut(section, "\n## ")
		for _, m := range numberAndID.FindAllStringSubmatch(section, -1) {
			documented[m[2]] = m[1]
		}
		if diff := cmp.Diff(planned, documented); diff != "" || len(planned) == 0 {
			t.Errorf("the numbers of %d steps from kOps %s (-planned +documented):\n%s", len(planned), kops, diff)
		}
	}
}
