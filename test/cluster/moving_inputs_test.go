//go:build kops && full

package cluster

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/plan/imagepin"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// migrateCommand runs muster migrate with the real kOps, and returns all that it has printed.
func (s *setup) migrateCommand(code int, args ...string) string {
	s.Helper()
	return s.wantExit(code, func() *command {
		return s.muster(nil, slices.Concat([]string{"migrate", "--kops-before", os.Getenv("KOPS_BEFORE")}, args, migrateQuickly)...)
	}, "").output()
}

func (s *setup) rollBack() {
	s.Helper()
	s.wantExit(0, func() *command { return s.muster(nil, "rollback", "--yes", "--kops-before", os.Getenv("KOPS_BEFORE")) }, "Rolled back")
}

// newRunFlag returns the flag with which muster migrate --yes starts after a rollback. refusal is what it has printed without that flag.
func (s *setup) newRunFlag(refusal string) string {
	s.Helper()
	found := regexp.MustCompile(`To migrate again: .* --run (\w+) --yes`).FindStringSubmatch(strings.Join(strings.Fields(refusal), " "))
	if found == nil {
		s.Fatalf("no way to migrate again:\n%s", refusal)
	}
	return "--run=" + found[1]
}

// migrateAgainUntil is migrateUntil after a rollback.
func (s *setup) migrateAgainUntil(step string, flags ...string) string {
	s.Helper()
	run := s.newRunFlag(s.migrateCommand(4, append(flags, "--yes")...))
	return s.migrateUntil(step, append(flags, run)...)
}

// copyUbuntuImage returns a new AMI that is named as kOps's default image is.
func (s *setup) copyUbuntuImage(date string) (ami string) {
	return regexp.MustCompile(`ami-\w+`).FindString(s.call(
		"ec2 CopyImage SourceImageId=ami-1e749f67 SourceRegion=us-east-1 Name=ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-" + date))
}

// publishImage points the parameter /company/ami at a new AMI, and returns that.
func (s *setup) publishImage(date string) (ami string) {
	ami = s.copyUbuntuImage(date)
	s.call(`ssm PutParameter {"Name":"/company/ami","Type":"String","Overwrite":true,"Value":"` + ami + `"}`)
	return ami
}

// An AMI is published at each hold, and the registry refuses every sixth look-up of the pause image, which all nodes' configurations have.
func TestMigrationRollbackAndMigrationWhileInputsMove(t *testing.T) {
	fixture.UseRealKops(t)
	s := emptyAccount(t, "prod.k8s.local")
	first := s.publishImage("20261201")
	s.createByKops(nil, "--node-count=2", "--image=ssm:/company/ami")
	lookups, refused := 0, 0
	s.registry.Refuse(func(path string) bool {
		if !strings.Contains(path, "/pause/") {
			return false
		}
		if lookups++; lookups%7 >= 5 { // a look-up that fails is a HEAD and a GET
			refused++
		}
		return lookups%7 >= 5
	})

	s.migrateCommand(3, "--yes")
	s.publishImage("20261208")
	s.rollBack()

	before := instances(s.observe().Cloud)
	run := s.newRunFlag(s.migrateCommand(4, "--yes"))
	for _, date := range []string{"20261215", "20261222"} {
		s.migrateCommand(3, "--yes", run)
		s.publishImage(date)
		s.do(0, "approve")
	}
	s.migrateCommand(0, "--yes")

	s.registry.Refuse(nil)
	s.wantReplaced(before, cluster.RoleNode)
	s.wantReplaced(before, cluster.RoleControlPlane)
	s.nothingGossips()
	seen := s.observe()
	for _, g := range seen.Cloud.Groups {
		if g.Template.Image != first {
			s.Errorf("%s has %s, want %s as before the migration", g.Name, g.Template.Image, first)
		}
	}
	for _, g := range seen.Spec.Groups {
		if g.Image != "ssm:/company/ami" {
			s.Errorf("the spec of %s has the image %s", g.Name, g.Image)
		}
	}
	if config := s.editObject("igconfig/node/" + workerGroup + "/nodeupconfig.yaml"); refused == 0 || !regexp.MustCompile(`pause:\S+@sha256:`).MatchString(config) {
		s.Errorf("after %d refused requests, the workers' configuration is:\n%s", refused, config)
	}
}

// kOps configures the kubelet for Flatcar by the text of spec.image, which an AMI's ID lacks.
func TestThePinOfAFlatcarImageChangesNothing(t *testing.T) {
	fixture.UseRealKops(t)
	s := emptyAccount(t, "prod.k8s.local")
	s.call("ec2 CopyImage SourceImageId=ami-1e749f67 SourceRegion=us-east-1 Name=Flatcar-stable-4459.2.1-hvm")
	s.createByKops(nil, "--node-count=1", "--image=Flatcar-stable-*-hvm")
	seen := s.observe()
	images := imagepin.Images(seen.Spec, seen.Cloud)
	if len(images) != len(seen.Spec.Groups) {
		s.Fatalf("the pins are %v, want one for each group", images)
	}
	for group, image := range images {
		if _, err := store.Update(s.Context(), s.store, store.Paths(s.name).Group(group), func(old []byte) ([]byte, error) { return imagepin.Pin(old, image) }); err != nil {
			s.Fatal(err)
		}
	}
	if preview := s.kopsBefore("update", "cluster"); !strings.Contains(preview, "No changes need to be applied") {
		s.Errorf("with the pins %v, kOps's preview is:\n%s", images, preview)
	}
}
