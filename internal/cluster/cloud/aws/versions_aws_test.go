//go:build kops

package aws_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/testing/awstest"
)

// restoredGroup returns a group with an instance of version 1, one of version 2, and a version 3 that equals the first.
func restoredGroup(t *testing.T) (*awstest.Cluster, func() cloud.Group) {
	w := awstest.NewCluster(t, "lyra.k8s.local", awstest.NetworkBalancer)
	w.AddGroup(gossiping, 2)
	w.Update(addressed)
	if err := operate(t, w.Cluster).Terminate(t.Context(), w.InstanceIDs(gossiping)[0]); err != nil {
		t.Fatal(err)
	}
	w.Update(gossiping)
	return w, func() cloud.Group { return groupNamed(t, observe(t, w.Cluster), gossiping.Group) }
}

func TestAWSAGroupNeverFallsBackToTheMigrationsVersion(t *testing.T) {
	t.Run("kOps", func(t *testing.T) { revertWithKills(t, "$Latest", false) })
	t.Run("Terraform", func(t *testing.T) { revertWithKills(t, "3", false) })
	t.Run("kOps, mixed instances", func(t *testing.T) { revertWithKills(t, "$Latest", true) })
	t.Run("Terraform, mixed instances", func(t *testing.T) { revertWithKills(t, "3", true) })
}

func revertWithKills(t *testing.T, version string, mixed bool) {
	emulator := awstest.Start(t)
	w, group := restoredGroup(t)
	before := group()
	uses := &types.LaunchTemplateSpecification{LaunchTemplateId: &before.Template.ID, Version: &version}
	update := &autoscaling.UpdateAutoScalingGroupInput{AutoScalingGroupName: &before.ID, LaunchTemplate: uses}
	if mixed {
		update.LaunchTemplate, update.MixedInstancesPolicy = nil, &types.MixedInstancesPolicy{LaunchTemplate: &types.LaunchTemplate{
			LaunchTemplateSpecification: uses, Overrides: []types.LaunchTemplateOverrides{{InstanceType: new("m5.large")}, {InstanceType: new("m6i.large")}},
		}}
	}
	if _, err := w.ASG.UpdateAutoScalingGroup(t.Context(), update); err != nil {
		t.Fatal(err)
	}
	for n := int32(1); operateUntil(t, emulator, w.Cluster, n).RevertTemplate(t.Context(), before.ID, "1", time.Time{}) != nil; n++ {
		if got := group().Template; got.Hash != before.Template.Hash || n > 4 {
			t.Fatalf("killed before change %d, the group has %+v", n, got)
		}
	}
	after := group()
	if after.Template.Version != "1" || len(after.Living()) != 2 {
		t.Fatalf("got %+v", after)
	}
	for _, i := range after.Living() {
		// The instance of the deleted version is known by its own user data.
		if isOld := i.Generation == cloud.GenerationOld && i.Boot != nil && len(i.Boot.APIServerIPs) > 0; isOld != (i.Version == "2") {
			t.Errorf("got %+v", i)
		}
	}
}

func TestAWSOnlyTheMigrationsVersionsAreReverted(t *testing.T) {
	awstest.Start(t)
	w, group := restoredGroup(t)
	o, id := operate(t, w.Cluster), group().ID
	for want, err := range map[string]error{
		"version 2 is from before the migration": o.RevertTemplate(t.Context(), id, "1", time.Now().Add(time.Minute)),
		"version 3 has other contents":           o.RevertTemplate(t.Context(), id, "2", time.Time{}),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if got := group().Template; got.Version != "3" || got.Older != 2 {
		t.Errorf("got %+v", got)
	}
}

// Of many launch templates, not all versions are read. The last step of a migration still has to see that the old ones are gone.
func TestAWSDropsTheVersionsOfManyTemplates(t *testing.T) {
	awstest.Start(t)
	w := awstest.NewCluster(t, "lyra.k8s.local", awstest.NetworkBalancer)
	for n := range 9 {
		before, after := gossiping, addressed
		if n == 0 {
			before = awstest.UserData{Release: "1.36.2", Role: "ControlPlane"}
			after = before
		}
		before.Group = fmt.Sprint("group-", n)
		after.Group = before.Group
		w.AddGroup(before, 0)
		w.Update(after)
	}
	for _, want := range []int{1, 0} {
		for _, g := range observe(t, w.Cluster).Groups {
			dropped, err := operate(t, w.Cluster).DropVersions(t.Context(), g.Template.ID, g.Template.Version)
			if g.Template.Older != want || dropped != want || err != nil {
				t.Errorf("%s: %d old versions observed and %d dropped, %v; want %d", g.Name, g.Template.Older, dropped, err, want)
			}
		}
	}
}
