//go:build linux

package e2e

import (
	"errors"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/muster-dev/muster/test/e2e/aws"
)

// keepEtcdsData meets each way in which a successor could get other data than the old node has, and then finishes the migration. The
// copy is of the etcd cluster events, so that the ledger must stay complete even while etcd runs on it.
func keepEtcdsData(c *cluster) {
	v := c.copyVolume("events")
	c.wantRefusedBeforeStep1(v)

	old, group := c.running(controlPlane), c.controlPlaneGroup()
	c.migrateToApproval("roll-control-plane")
	c.run(muster, "approve")
	c.wantStop("has booted in", func() { v.tag(v.copy) }, `no control-plane node is terminated: .* has 2 volumes`)
	c.await("only the old control-plane instance to run", time.Minute, func() error { return c.checkControlPlane(old, group) })
	v.untag(v.copy)

	// No check can come between the termination and the successor's look for the volumes.
	c.wantStop("terminating "+old[0].ID, func() {
		c.await("the termination", time.Minute, func() error {
			if old[0].Running() {
				return errors.New("the old instance runs")
			}
			return nil
		})
		v.untag(v.own)
		v.tag(v.copy)
	}, "has started on volume "+v.copy+" instead of "+v.own, "is on "+v.own+"; do not delete")

	// What follows is the fix of docs/findings/MU717.md.
	v.untag(v.copy)
	v.tag(v.own)
	if code, output := c.runMigrate(); code != 1 || !strings.Contains(output, "instead of") {
		c.Fatalf("muster migrate: exit code %d; want it to stop again, since etcd still runs on the copy", code)
	}
	c.disturb(func() { c.must(c.replaceControlPlaneNode()) })
	if code, _ := c.migrateToApproval("none"); code != 0 {
		c.Fatalf("muster migrate: exit code %d after the fix", code)
	}
	c.wantMigrated()
}

func (c *cluster) wantRefusedBeforeStep1(v copiedVolume) {
	v.tag(v.copy)
	c.refusedWithFixes("MU717", v.copy)
	v.untag(v.copy)

	api, key := s3.NewFromConfig(c.operator), clusterName+"/backups/etcd/main/control/2026-01-01T00:00:00Z-000000/_command.json"
	_, err := api.PutObject(c.Context(), &s3.PutObjectInput{Bucket: new(stateBucket), Key: &key, Body: strings.NewReader("{}")})
	c.must(err)
	c.refusedWithFixes("MU716", "restore")
	_, err = api.DeleteObject(c.Context(), &s3.DeleteObjectInput{Bucket: new(stateBucket), Key: &key})
	c.must(err)
}

// wantStop continues the run, and injects a fault at a line of its output. The run has to stop with some patterns.
func (c *cluster) wantStop(line string, inject func(), patterns ...string) {
	var output strings.Builder
	code := c.exitCode(c.migrateCommand(), func(printed string) {
		if output.WriteString(printed + "\n"); strings.Contains(printed, line) {
			inject()
		}
	})
	if code != 1 {
		c.Fatalf("muster migrate: exit code %d; want a stop", code)
	}
	c.wantMatches("muster migrate", output.String(), patterns...)
}

// copiedVolume has the IDs of a member's volume and of a copy, and the tag by which etcd-manager finds either.
type copiedVolume struct {
	*cluster
	own, copy string
	etcdTag   []ec2types.Tag
}

// copyVolume returns a detached copy of a member's volume, as a test of a restore leaves it, but without the etcd cluster's tag.
func (c *cluster) copyVolume(etcd string) copiedVolume {
	volumes, etcdKey := c.aws.Volumes(), "k8s.io/etcd/"+etcd
	own := volumes[slices.IndexFunc(volumes, func(v aws.Volume) bool { return v.Tags[etcdKey] != "" })]
	tags := []ec2types.Tag{{Key: new("Name"), Value: new("restore-test")}}
	for key, value := range own.Tags {
		if key != "Name" && key != etcdKey {
			tags = append(tags, ec2types.Tag{Key: &key, Value: &value})
		}
	}
	created, err := ec2.NewFromConfig(c.operator).CreateVolume(c.Context(), &ec2.CreateVolumeInput{
		AvailabilityZone: &own.Zone, Size: new(int32(20)), TagSpecifications: []ec2types.TagSpecification{{ResourceType: "volume", Tags: tags}},
	})
	c.must(err)
	c.must(exec.CommandContext(c.Context(), "cp", "-a", "--sparse=always", own.Dir(), aws.Volume{ID: *created.VolumeId}.Dir()).Run())
	return copiedVolume{c, own.ID, *created.VolumeId, []ec2types.Tag{{Key: &etcdKey, Value: new(own.Tags[etcdKey])}}}
}

func (v copiedVolume) tag(id string) {
	_, err := ec2.NewFromConfig(v.operator).CreateTags(v.Context(), &ec2.CreateTagsInput{Resources: []string{id}, Tags: v.etcdTag})
	v.must(err)
}

func (v copiedVolume) untag(id string) {
	_, err := ec2.NewFromConfig(v.operator).DeleteTags(v.Context(), &ec2.DeleteTagsInput{Resources: []string{id}, Tags: v.etcdTag})
	v.must(err)
}
