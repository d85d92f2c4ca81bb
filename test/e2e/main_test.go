//go:build linux

package e2e

import (
	"fmt"
	"log"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/muster-dev/muster/test/e2e/aws"
	"github.com/muster-dev/muster/test/e2e/machine"
	"github.com/muster-dev/muster/test/e2e/sandbox"
)

// A scenario is one cluster, and what happens to it.
type scenario struct {
	name    string
	cluster clusterSpec
	run     func(*cluster)
}

var (
	oneControlPlaneNode    = clusterSpec{controlPlaneNodes: 1, workerImages: []image{debian12, debian12}}
	threeControlPlaneNodes = clusterSpec{controlPlaneNodes: 3, workerImages: []image{debian12, debian12}}
	bothImages             = []image{debian12, managedHosts}
)

var scenarios = []scenario{
	{"none-1", oneControlPlaneNode, migrateToNone},
	{"none-3", threeControlPlaneNodes, migrateToNone},
	{"hybrid-1", oneControlPlaneNode, migrateThroughHybrid},
	{"hybrid-3", threeControlPlaneNodes, migrateThroughHybrid},
	{"rollback-middle-1", oneControlPlaneNode, rollBackFromTheMiddle},
	{"rollback-middle-3", threeControlPlaneNodes, rollBackFromTheMiddle},
	{"rollback-last-1", oneControlPlaneNode, rollBackFromTheLastStep},
	{"rollback-last-3", threeControlPlaneNodes, rollBackFromTheLastStep},
	{"blockers-1", oneControlPlaneNode, fixBlockersAndMigrate},
	{"sweep-1", clusterSpec{controlPlaneNodes: 1, workerImages: bothImages}, sweep},
	{"sweep-3", clusterSpec{controlPlaneNodes: 3, workerImages: bothImages}, sweep},
	{"guide-3", threeControlPlaneNodes, followKopsGuide},
	{"guide-faults-1", clusterSpec{controlPlaneNodes: 1, workerImages: bothImages}, injectFaultsIntoKopsGuide},
	{"karpenter-1", withKarpenter, migrateWithKarpenter},
	{"karpenter-rollback-1", withKarpenter, rollBackWithKarpenter},
	{"agent-image-1", oneControlPlaneNode, runAgentImage},
	{"node-failover", failoverCluster, failOver},
	{"versus-kops-1", oneControlPlaneNode, compareWithKops},
	{"node-join", withAddressList, joinWithSilentAddress},
	{"terraform-driven-1", withTerraform, migrateDrivingTerraform},
	{"terraform-printed-1", withTerraform, migrateByPrintedCommands},
	{"terraform-hybrid-1", withTerraform, migrateDrivingTerraformThroughHybrid},
	{"terraform-rollback-1", withTerraform, rollBackDrivingTerraform},
}

// results are the last lines of the output: e2e NAME ok|FAIL FIGURES...
var results []string

func TestMain(m *testing.M) {
	sandbox.Main()
	machine.Main()
	if len(os.Args) == 2 && os.Args[1] == auditCheck {
		if err := checkAudit(); err != nil {
			log.Fatal(err)
		}
		return
	}
	code := m.Run()
	for _, line := range results {
		fmt.Println(line)
	}
	os.Exit(code)
}

// runSandbox runs this test binary again, in a sandbox and for one scenario.
func runSandbox(t *testing.T, s scenario) {
	figures, err := os.CreateTemp("", "figures")
	if err != nil {
		t.Fatal(err)
	}
	defer figures.Close()
	os.Remove(figures.Name())

	cmd := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.run=^TestE2E$", "-test.timeout=3h")
	cmd.Env = append(os.Environ(), "E2E=^"+s.name+"$")
	cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = os.Stdout, os.Stderr, []*os.File{figures}
	verdict := "ok"
	if err := sandbox.Run(cmd); err != nil {
		verdict = "FAIL"
		t.Error(err)
	}
	written := make([]byte, 4096)
	n, _ := figures.ReadAt(written, 0) // ends with EOF
	results = append(results, fmt.Sprintf("e2e %s %s%s", s.name, verdict, written[:n]))
}

// figuresFile is the first of [exec.Cmd.ExtraFiles].
const figuresFile = 3

func runScenario(t *testing.T, s scenario) {
	err := sandbox.Setup(map[string]string{
		"/etc/resolv.conf": fmt.Sprintf("nameserver %s\n", aws.Services),
		"/etc/hosts":       "127.0.0.1 localhost\n",
	})
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{T: t, clusterSpec: s.cluster, scenario: s.name, began: time.Now(), figures: os.NewFile(figuresFile, "figures")}
	c.startCloud()
	c.create()
	s.run(c)
}
