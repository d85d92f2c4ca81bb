package migratecmd

import (
	"path/filepath"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

func TestAResumeRunsTheSameTerraformAndAllowsNoChange(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	h, _ := startedWith(t, "--terraform=tofu", "--target-dir=out", "--terraform-root=.", "--terraform-module=module.kops", "--allow-change=aws_vpc.a")
	t.Chdir(t.TempDir())
	o, _, _, err := start(t, h, journal.Back)
	if got := o.flags.Terraform; err != nil || got.Binary != "tofu" || got.Root != dir || got.Module != "module.kops" || o.flags.TargetDir != filepath.Join(dir, "out") || len(o.flags.Allow) > 0 {
		t.Errorf("it resumes with %+v and --target-dir %s: %v", got, o.flags.TargetDir, err)
	}
}
