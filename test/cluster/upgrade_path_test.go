//go:build kops && full

package cluster

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/offline"
	"github.com/muster-dev/muster/internal/testing/pathtest"
	"github.com/muster-dev/muster/internal/testing/tofu"
)

// releasesOnThePath are the releases of kOps that make old-kops and make kops build.
var releasesOnThePath = []string{kopsOf2022, "1.26", "1.27", "1.28", "1.32", "1.35"}

// An operator audits a cluster of 2022 once, and pastes each stage of the printed path into bash, up to the dry run of the migration.
// The commands run as they are printed, with the real kOps and with all its pauses. kOps reaches the API through the Classic Load
// Balancer. These things stand in for others:
//
//   - The patch of kOps that test/cluster/kops-MINOR pins runs under the name of the printed one, and kOps 1.28 runs the stage of kOps 1.29.
//     The log says where they differ.
//   - OpenTofu runs as terraform, with one version of the AWS provider for all stages, and -auto-approve answers its question.
//   - One API server of Kubernetes 1.34 serves all stages. The nodes are fakes, and run neither kOps's add-ons nor etcd-manager.
func TestUpgradePathLeadsToAMigration(t *testing.T) {
	// The clusters wait most of the time, so all run at once, whatever -parallel says.
	var all sync.WaitGroup
	defer all.Wait()

	for _, spec := range []struct {
		name      string
		terraform bool
		flags     []string
	}{
		{name: "default"},
		{name: "calico", flags: []string{"--networking=calico", "--topology=private"}},
		{name: "terraform", terraform: true},
	} {
		all.Go(func() {
			t.Run(spec.name, func(t *testing.T) {
				if offline.Alone(t) {
					createOldCluster(t, spec.terraform, spec.flags...).followPath(spec.terraform)
				}
			})
		})
	}
}

func (c *oldCluster) followPath(withTerraform bool) {
	c.openShell(withTerraform)
	audit := c.do(3, "audit", "cluster")
	stages, migration, err := pathtest.Read(audit)
	if err != nil {
		c.Fatal(err)
	}

	for _, stage := range stages {
		before := c.nodes.count()
		c.Log(stage.Heading)
		c.installKops(stage)
		c.pasteScript(stage.Script)
		c.wantStageReached(stage, before)
		c.wantHonestRow(audit, stage)
	}

	c.Log(migration.Heading)
	output := c.pasteScript(strings.TrimSpace(migration.Script) + " --dry-run")
	if !strings.Contains(output, "\nReady") {
		c.Error("the dry run is not ready")
	}

	if withTerraform { // the cloud has not left Terraform's state behind
		c.pasteScript("terraform plan -detailed-exitcode")
	}
}

// openShell sets the operator's environment and working directory.
func (c *oldCluster) openShell(withTerraform bool) {
	c.programs = c.TempDir()
	c.Setenv("PATH", c.programs+":"+os.Getenv("PATH"))
	c.link("muster", binaryPath("muster"))

	// muster migrate finds these by their names, and would download them otherwise.
	c.Setenv("KOPS", "")
	for _, minor := range []string{"1.35", "1.36"} {
		c.link("kops-"+fixture.KopsSource(c, minor).Version, kopsBinary(c.T, minor))
	}

	if withTerraform {
		c.link("terraform", tofu.Path(os.Getenv("MUSTER_BIN")))
		c.Setenv("TF_CLI_ARGS_apply", "-auto-approve")
		c.dir = filepath.Join(c.dir, terraformDir)
	}
}

// installKops puts the releases of kOps that a stage runs into PATH.
func (c *oldCluster) installKops(stage pathtest.Part) {
	for _, printed := range stage.KopsVersions() {
		pinned := fixture.KopsSource(c, pathtest.StandIn(printed))
		if pinned.Version != printed {
			c.Logf("kOps %s stands in for %s", pinned.Version, printed)
		}
		c.link("kops-"+printed, c.script("kops", pathtest.ExecKops(filepath.Dir(kopsBinary(c.T, pinned.Minor)), printed)))
	}
}

// link puts a program into PATH.
func (c *oldCluster) link(name, program string) {
	if err := os.Symlink(program, filepath.Join(c.programs, name)); err != nil && !os.IsExist(err) {
		c.Fatal(err)
	}
}

// pasteScript runs lines in bash, and returns their output. Each command has to succeed, without harm to the cluster.
func (c *oldCluster) pasteScript(script string) string {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.harmed, commandTimeout)
	defer cancel()

	cmd := exec.CommandContext(ctx, "bash", "-e", "-x", "-o", "pipefail", "-c", script)
	cmd.Dir, cmd.WaitDelay = c.dir, 10*time.Second
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }

	began := time.Now()
	output, err := cmd.CombinedOutput()
	c.Logf("%s[%v]", output, time.Since(began).Round(time.Second))

	if ctx.Err() != nil {
		c.Fatal(context.Cause(ctx))
	}
	if err != nil {
		c.Fatalf("%v:\n%s", err, script)
	}

	return string(output)
}

// wantStageReached checks that kOps finds the cluster healthy, and that a stage has replaced each node once, by one with its versions.
func (c *oldCluster) wantStageReached(stage pathtest.Part, bootedBefore int) {
	c.Helper()
	c.pasteScript("kops-" + stage.Kops + " validate cluster --wait 2m")

	var all []string
	for _, ids := range instances(c.observe().Cloud) {
		all = slices.Concat(all, ids)
	}
	if joined := c.nodes.count() - bootedBefore; joined != len(all) {
		c.Errorf("%d nodes have joined a cluster of %d", joined, len(all))
	}

	pinned := fixture.KopsSource(c, pathtest.StandIn(stage.Kops))
	for _, id := range all {
		if node := c.nodes.node(id); node.kops != pinned.Version || node.kubernetes != stage.Kubernetes {
			c.Errorf("%s has kOps %s and Kubernetes %s after %s", id, node.kops, node.kubernetes, stage.Heading)
		}
	}
}

// wantHonestRow checks that the path's table says with which patch of kOps this test has run a stage, and claims no other release.
func (c *oldCluster) wantHonestRow(audit string, stage pathtest.Part) {
	c.Helper()
	tested := "no"
	if pinned := fixture.KopsSource(c, pathtest.StandIn(stage.Kops)); strings.HasPrefix(stage.Kops, pinned.Minor+".") {
		tested = "with kOps " + pinned.Version
	}

	row := regexp.MustCompile(`(?m) ` + stage.Kops + ` +` + stage.Kubernetes + ` +` + tested + `$`)
	if !row.MatchString(audit) {
		c.Errorf("the table does not say %q of %s", tested, stage.Heading)
	}
}
