//go:build kops && full && matrix

package cluster

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/internal/testing/kopstest"
	"github.com/muster-dev/muster/test/matrix"
	"github.com/muster-dev/muster/test/suite/migrated"
)

// TestMatrix runs the rows of package matrix that are on AWS.
func TestMatrix(t *testing.T) {
	for _, r := range matrix.Rows {
		if r.Cloud == cluster.AWS {
			t.Run(r.Name, func(t *testing.T) { createRow(t, r).rollBackAndMigrate() })
		}
	}
}

// pollInterval is how often Muster and the fake nodes read the cloud. Rows share the processors, and the emulator is slow.
const pollInterval = 3 * time.Second

// A row is the cluster of a row of the matrix.
type row struct {
	*setup
	spec matrix.Row
}

func createRow(t *testing.T, spec matrix.Row) row {
	for variable, release := range map[string]string{"KOPS_BEFORE": spec.FirstKops, "KOPS": spec.LastKops} {
		t.Setenv(variable, filepath.Join(fixture.Env(t, "KOPS_BINARIES"), "kops-"+release))
	}
	t.Setenv("GOGC", "400") // kOps and OpenTofu spend much of their time on garbage
	// Terraform's names cannot begin with a digit, so kOps gives some of this cluster's a prefix.
	r := row{emptyAccount(t, "1prod.k8s.local"), spec}
	r.bootInterval = pollInterval
	t.Chdir(r.dir)
	flags := []string{"--node-count=2", "--image=" + r.copyUbuntuImage("20261201")}
	if spec.ControlPlaneNodes > 1 {
		flags = append(flags, "--zones=us-east-1b,us-east-1c", "--control-plane-zones=us-east-1b,us-east-1c")
	}
	if spec.Balancer == matrix.Classic {
		flags = append(flags, "--api-loadbalancer-class=classic")
	}
	if spec.Balancer == matrix.NoBalancer {
		flags = append(flags, "--unset=spec.api.loadBalancer")
	}
	r.createSpec(append(flags, spec.Flags...)...)
	if spec.Terraform {
		r.createWithTerraform()
	} else {
		r.kopsBefore("update", "cluster", "--create-kube-config=false", "--yes")
	}
	r.startCreated()
	if n := len(r.living(cluster.RoleControlPlane)); n != spec.ControlPlaneNodes {
		t.Fatalf("the cluster has %d control-plane nodes, want %d", n, spec.ControlPlaneNodes)
	}
	return r
}

// rollBackAndMigrate rolls back from the last step that allows it, and then migrates to the end.
func (r row) rollBackAndMigrate() {
	attached, paths := r.attachedBalancers(), r.bootPaths()
	r.migrateUntil("scrub")
	planned := r.spec.WantPlan(r.T, r.store, r.name)
	if now := r.attachedBalancers(); slices.ContainsFunc(attached, func(old string) bool { return !slices.Contains(now, old) }) {
		r.Errorf("the control plane is behind %q, and not behind all of %q", now, attached)
	}

	before := instances(r.observe().Cloud)
	rollback := r.wantExit(0, func() *command { return r.muster(nil, "rollback", "--yes") }, "Rolled back")
	r.wantReplaced(before, cluster.RoleNode)
	r.wantReplaced(before, cluster.RoleControlPlane)
	if diff := cmp.Diff(paths, r.bootPaths()); diff != "" {
		r.Errorf("how the instances find the API (-before +after the rollback):\n%s", diff)
	}
	if r.spec.Terraform {
		r.completeTerraformRollback()
	} else {
		r.wantNothingToDo(r.kopsBefore)
	}
	keepsBalancer := r.spec.Balancer == matrix.NoBalancer // the operator has created it, so the next plan lacks that step
	if keepsBalancer {
		r.wantOutput(rollback.output(), "Not removed, if the run created it: the load balancer")
	} else if diff := cmp.Diff(attached, r.attachedBalancers()); diff != "" {
		r.Errorf("the control plane's load balancers (-before +after the rollback):\n%s", diff)
	}

	before = instances(r.observe().Cloud)
	refusal := r.wantExit(4, func() *command { return r.muster(nil, append([]string{"migrate", "--yes"}, r.migrateFlags()...)...) }, "")
	r.migrateUntil("", r.newRunFlag(refusal.output()))
	if !keepsBalancer {
		r.spec.WantPlan(r.T, r.store, r.name)
	}
	r.wantReplaced(before, cluster.RoleNode)
	r.wantReplaced(before, cluster.RoleControlPlane)
	r.nothingGossips()
	r.wantNoClassicBalancer()
	if r.spec.Terraform {
		r.wantMigratedWithTerraform()
	} else {
		r.belongsToKops()
	}
	migrated.Print(planned)
}

// bootPaths returns how the instances of each group find the API.
func (r row) bootPaths() map[string][]string {
	paths := map[string][]string{}
	for _, g := range r.observe().Cloud.Groups {
		for _, i := range g.Living() {
			boot := kopstest.UserData(g, i)
			paths[g.Name] = append(paths[g.Name], boot.KopsVersion+" "+string(bootconfig.Path(boot)))
		}
	}
	return paths
}

// printedKopsCommands matches the commands with which the operator creates a load balancer.
var printedKopsCommands = regexp.MustCompile(`\S*kops\S* edit cluster .*? --yes`)

func (r row) migrateFlags() []string {
	flags := []string{
		"--kops-before", os.Getenv("KOPS_BEFORE"), "--to-kops", r.spec.LastKops,
		"--interval", pollInterval.String(), "--min-ready", "1s", "--post-drain-delay", "0s", shortSoak, // fake nodes are ready at once
	}
	if r.spec.Terraform {
		flags = append(flags, r.terraformFlags()...)
	}
	if r.spec.Balancer == matrix.NoBalancer {
		flags = append(flags, "--create-balancer")
	}
	return flags
}

// migrateUntil runs muster migrate, and does what it asks for until it waits at a step; for "" until the end.
func (r row) migrateUntil(step string, more ...string) {
	r.Helper()
	flags := append(r.migrateFlags(), more...)
	for range strings.FieldsSeq(r.spec.Steps) {
		c := r.muster(nil, append([]string{"migrate", "--yes"}, flags...)...)
		code, output := c.wait(), strings.Join(strings.Fields(c.output()), " ")
		switch flags = nil; { // the run remembers them
		case code == 0 && step == "":
			return
		case code != 3:
			r.Fatalf("muster migrate exits %d", code)
		case strings.Contains(r.do(0, "status", "-o", "json"), `"id": "`+step+`"`):
			return
		case strings.Contains(output, "muster approve"):
			r.do(0, "approve")
		default:
			r.paste(0, printedKopsCommands.FindString(output), `\S*kops`)
		}
	}
	r.Fatal("muster migrate has stopped more often than its plan has steps")
}
