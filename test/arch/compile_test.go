package arch

import (
	"bytes"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// slowToCompile are the libraries that take most of a build from cold. AWS's signer, by which node/address is tested, is small.
var slowToCompile = forbidden{
	"github.com/aws/aws-sdk-go-v2/service/": "a cloud SDK",
	"github.com/Azure/":                     "a cloud SDK",
	"github.com/digitalocean/":              "a cloud SDK",
	"github.com/gophercloud/":               "a cloud SDK",
	"github.com/hetznercloud/":              "a cloud SDK",
	"github.com/scaleway/":                  "a cloud SDK",
	"k8s.io/":                               "Kubernetes",
}

func compilesQuickly(t *testing.T, args ...string) {
	t.Helper()
	cmd := exec.Command("go", append([]string{"list", "-deps"}, args...)...)
	cmd.Dir = "../.."
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	if hits := slowToCompile.hits(strings.Fields(string(out))); len(hits) > 0 {
		t.Errorf("%s has %d packages such as %s", cmd, len(hits), hits[0])
	}
}

// Fuzzing compiles all that a package's tests import once more, with instrumentation.
func TestFuzzersCompileQuickly(t *testing.T) {
	args, root := []string{"-test"}, os.DirFS("../..")
	err := fs.WalkDir(root, "internal", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := fs.ReadFile(root, path)
		if bytes.Contains(source, []byte("\nfunc Fuzz")) {
			args = append(args, "./"+filepath.Dir(path))
		}
		return err
	})
	if err != nil || len(args) == 1 {
		t.Fatalf("no fuzzers found: %v", err)
	}
	compilesQuickly(t, args...)
}
