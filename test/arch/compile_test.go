package arch

import (
	"bytes"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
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

// importedBy returns some packages, and all that they import.
func importedBy(t *testing.T, args ...string) []string {
	t.Helper()
	cmd := exec.Command("go", append([]string{"list", "-deps"}, args...)...)
	cmd.Dir = "../.."
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return strings.Fields(string(out))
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

	// Package retry recognizes a denial by Kubernetes's errors, which need neither its API groups nor its client.
	allowed := importedBy(t, "k8s.io/apimachinery/pkg/api/errors")
	imported := slices.DeleteFunc(importedBy(t, args...), func(p string) bool { return slices.Contains(allowed, p) })
	if hits := slowToCompile.hits(imported); len(hits) > 0 {
		t.Errorf("the packages with fuzzers import %d packages such as %s", len(hits), hits[0])
	}
}
