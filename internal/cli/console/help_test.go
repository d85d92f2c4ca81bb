package console

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"
)

func TestHelpFillsParagraphsAndKeepsExamplesPasteable(t *testing.T) {
	cmd := &cobra.Command{
		Use: "install",
		Long: `Install changes the spec
and runs the plan that "muster plan -f" creates with the same flags, one step after the other.

  KOPS_STATE_STORE=s3://kops-state muster install atlas.k8s.local --program muster-agent`,
		Example: `  muster install atlas.k8s.local --url https://example.com/muster-agent-linux-amd64 --sha256 HASH \
    --yes
  muster install atlas.k8s.local --program muster-peer    # replaces protokube on every node`,
		Run: func(*cobra.Command, []string) {},
	}
	cmd.Flags().String("target-dir", "", "`directory` that kops update cluster --target=terraform writes to")
	var got strings.Builder
	cmd.SetOut(&got)
	Help(cmd, nil)
	const want = `Install changes the spec and runs the plan that "muster plan -f" creates with
the same flags, one step after the other.

  KOPS_STATE_STORE=s3://kops-state muster install atlas.k8s.local \
    --program muster-agent

Usage:
  install [flags]

Examples:
  muster install atlas.k8s.local \
    --url https://example.com/muster-agent-linux-amd64 --sha256 HASH --yes
  # replaces protokube on every node
  muster install atlas.k8s.local --program muster-peer

Flags:
      --target-dir directory
                          directory that kops update cluster --target=terraform
                          writes to
`
	if diff := cmp.Diff(want, got.String()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
