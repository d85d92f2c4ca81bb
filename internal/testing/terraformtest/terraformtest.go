// Package terraformtest makes directories of generated Terraform for tests, from samples
// of clusters that real kOps made.
package terraformtest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// Files returns the files below data/ of a sample cluster, named as kOps names them.
func Files(s *fixture.Cluster) map[string]string {
	files := map[string]string{}
	for _, lt := range s.LaunchTemplates {
		files["aws_launch_template_"+lt.Name+"_user_data"] = lt.UserData
	}
	for key, text := range s.Store.Objects {
		switch base := filepath.Base(key); base {
		case "nodeupconfig.yaml":
			files["aws_s3_object_nodeupconfig-"+filepath.Base(filepath.Dir(key))+"_content"] = text
		case "cluster-completed.spec", "kops-version.txt":
			files["aws_s3_object_"+base+"_content"] = text
		}
	}
	return files
}

// Write writes files below data/ of a new directory, and a kubernetes.tf that refers to
// them.
func Write(t testing.TB, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "data"), 0o755); err != nil {
		t.Fatal(err)
	}
	var tf strings.Builder
	for name, text := range files {
		fmt.Fprintf(&tf, "  content = file(\"${path.module}/data/%s\")\n", name)
		if err := os.WriteFile(filepath.Join(dir, "data", name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(dir, "kubernetes.tf"), []byte(tf.String()), 0o644); err != nil {
		t.Fatal(err)
	}
	return dir
}
