//go:build kops && full

package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"

	"github.com/muster-dev/muster/internal/testing/tofu"
)

const terraformDir = "out/terraform"

// environTofu sets the environment of the real OpenTofu.
func (s *setup) environTofu() {
	environ, err := tofu.Environ(os.Getenv("MUSTER_BIN"), s.TempDir())
	if err != nil {
		s.Fatal(err)
	}
	for _, variable := range append(environ, "TF_CLI_ARGS=-no-color") {
		name, value, _ := strings.Cut(variable, "=")
		s.Setenv(name, value)
	}
}

// volumeTargets returns the flags that select etcd's volumes. They are created before the control plane, because an emulated node
// attaches a volume at once, while OpenTofu still waits for it to become available.
func (s *setup) volumeTargets() (flags []string) {
	text, err := os.ReadFile(terraformDir + "/kubernetes.tf")
	if err != nil {
		s.Fatal(err)
	}
	for _, match := range regexp.MustCompile(`resource "(aws_ebs_volume)" "(.+)"`).FindAllSubmatch(text, -1) {
		flags = append(flags, fmt.Sprintf("-target=%s.%s", match[1], match[2]))
	}
	return flags
}

func (s *setup) generate(kops func(...string) string) {
	kops("update", "cluster", "--create-kube-config=false", "--target=terraform", "--out="+terraformDir)
}

// tofu runs a command of OpenTofu, which has to succeed.
func (s *setup) tofu(args ...string) string {
	s.Helper()
	out, err := exec.CommandContext(s.Context(), tofu.Path(os.Getenv("MUSTER_BIN")), append([]string{"-chdir=" + terraformDir}, args...)...).CombinedOutput()
	if err != nil {
		s.Fatalf("tofu %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}
