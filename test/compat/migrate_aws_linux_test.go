//go:build kops

package compat

import (
	"os"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/open"
)

func TestAWSEnlargedGroup(t *testing.T) {
	for _, release := range withHandover {
		t.Run(release, func(t *testing.T) { checkEnlargedGroup(newAWSWorkdir(t, release, enlargedGroupFile)) })
	}
}

// A group that the release has enlarged for a successor gets its size back.
func checkEnlargedGroup(w *workdir) {
	released := decode[struct {
		AutoScalingGroupName              string
		MinSize, DesiredCapacity, MaxSize int32
		Tags                              []types.Tag
	}](w, w.read(enlargedGroupFile))
	name := &released.AutoScalingGroupName
	cfg, err := config.LoadDefaultConfig(w.Context())
	w.must(err)
	api := autoscaling.NewFromConfig(cfg)
	for i := range released.Tags {
		released.Tags[i].ResourceId, released.Tags[i].ResourceType = name, new("auto-scaling-group")
	}
	_, err = api.CreateOrUpdateTags(w.Context(), &autoscaling.CreateOrUpdateTagsInput{Tags: released.Tags})
	w.must(err)
	_, err = api.UpdateAutoScalingGroup(w.Context(), &autoscaling.UpdateAutoScalingGroupInput{
		AutoScalingGroupName: name, MinSize: &released.MinSize, DesiredCapacity: &released.DesiredCapacity, MaxSize: &released.MaxSize,
	})
	w.must(err)

	operator, err := aws.NewOperator(w.Context(), aws.Config{Cluster: "atlas.k8s.local"})
	w.must(err)
	w.must(operator.Shrink(w.Context(), *name))
	described, err := api.DescribeAutoScalingGroups(w.Context(), &autoscaling.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{*name}})
	w.must(err)
	if g := described.AutoScalingGroups[0]; *g.DesiredCapacity != 1 || *g.MaxSize != 1 {
		w.Errorf("the group wants %d instances, and allows %d; want 1", *g.DesiredCapacity, *g.MaxSize)
	}
}

func TestAWSOutputsOfMigrate(t *testing.T) {
	for _, release := range withHandover {
		t.Run(release, func(t *testing.T) { checkOutputsOfMigrate(newAWSWorkdir(t, release, migrateOutputFiles...)) })
	}
}

func checkOutputsOfMigrate(w *workdir) {
	for _, version := range []string{"1.35.1", "1.37.0"} {
		w.write("kops-"+version, "#!/bin/sh\nMUSTER_KOPS_VERSION="+version+` exec fake-kops "$@"`)
		w.must(os.Chmod(w.path("kops-"+version), 0o755))
	}
	w.keepsFields("aws/audit.json", w.run(3, "muster audit cluster --no-probes -o json").stdout)

	// The release ran on a cluster with one control-plane node, as this sample has.
	w.run(0, "muster plan cluster cinder.k8s.local --create-balancer --to-kops 1.37 -o plan.yaml")
	dryRun := w.run(0, "muster reconcile cluster cinder.k8s.local --plan plan.yaml -o json --kops ./kops-1.37.0 --kops-before ./kops-1.35.1")
	w.keepsFields("aws/dry-run.json", dryRun.stdout)

	st, err := open.Store(w.Context(), stateStore, open.Config{Getenv: os.Getenv})
	w.must(err)
	for _, file := range w.files {
		if key, ok := strings.CutPrefix(file, migrateStore+"/"); ok && strings.Contains(key, "/muster/runs/") {
			_, err = st.Put(w.Context(), key, []byte(w.read(file)), store.Absent)
			w.must(err)
		}
	}
	w.keepsFields("aws/fleet-audit.json", w.run(3, "muster fleet audit --no-probes -o json").stdout)
}
