//go:build kops && full

package cluster

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/testing/fixture"
)

// useClients puts the AWS CLI and kubectl into PATH.
func (s *setup) useClients() {
	s.Setenv("PATH", filepath.Join(os.Getenv("KOPS_BINARIES"), "e2e/_clients/bin")+":"+os.Getenv("PATH"))
}

var printedAWSCommand = regexp.MustCompile(`(?m)^ +aws .*`)

func TestThePrintedCommandsFixTheSettingsOfGroups(t *testing.T) {
	fixture.UseRealKops(t)
	s := emptyAccount(t, "prod.k8s.local")
	s.useClients()
	s.createByKops(nil, "--node-count=1")
	const update, controlPlane = "autoscaling UpdateAutoScalingGroup AutoScalingGroupName=", "control-plane-us-east-1a"
	workers := s.group(workerGroup)
	s.call(update + s.group(controlPlane).ID + " HealthCheckType=ELB")
	s.call(update + workers.ID + " LaunchTemplate.LaunchTemplateId=" + workers.Template.ID + " LaunchTemplate.Version=1")

	var restore string
	for _, command := range printedAWSCommand.FindAllString(s.migrateCommand(4, "--dry-run", "--via=kops"), -1) {
		if strings.HasSuffix(command, "ELB") {
			restore = command
		} else {
			s.typeLine(0, command)
		}
	}
	s.migrateCommand(0, "--dry-run", "--via=kops")
	if s.typeLine(0, restore); s.group(controlPlane).HealthCheckType != "ELB" {
		t.Errorf("%q has not restored the health check type", restore)
	}
}
