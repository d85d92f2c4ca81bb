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
	rows := regexp.MustCompile("(?m)^\\|[^|]+\\| `([a-z-]+)` \\| (\\d*) ?\\| (\\d*) ?\\|").FindAllStringSubmatch(string(page), -1)
	for kops, column := range map[string]int{"1.35": 2, "1.36": 3} {
		var out bytes.Buffer
		args := []string{"plan", "-f", filepath.Join(root, "examples", "atlas.k8s.local.yaml"), "--kops-version", kops}
		if code := cli.Main(args, strings.NewReader(""), &out, &out); code != cli.ExitOK {
			t.Fatalf("exit code %d: %s", code, &out)
		}
		planned, documented := map[string]string{}, map[string]string{}
		for _, m := range regexp.MustCompile(`(?m)^ +(\d+)  .*\(([a-z-]+)\)`).FindAllStringSubmatch(out.String(), -1) {
			planned[m[2]] = m[1]
		}
		for _, row := range rows {
			if row[column] != "" {
				documented[row[1]] = row[column]
			}
		}
		if diff := cmp.Diff(planned, documented); diff != "" || len(planned) == 0 {
			t.Errorf("the numbers of %d steps from kOps %s (-planned +documented):\n%s", len(planned), kops, diff)
		}
	}
}
