//go:build kops

package aws_test

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/google/go-cmp/cmp"

	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/aws"
	"github.com/muster-dev/muster/internal/testing/awstest"
)

func TestAWSListsTheVolumesThatEtcdManagerWouldFind(t *testing.T) {
	awstest.Start(t)
	w := awstest.NewCluster(t, "lyra.k8s.local", awstest.NoBalancer)
	controlPlane := awstest.UserData{Group: "control-plane-a", Role: "ControlPlane"}
	w.AddGroup(controlPlane, 1)
	const owner, role, etcd = "kubernetes.io/cluster/lyra.k8s.local", "k8s.io/role/control-plane", "k8s.io/etcd/main"
	create := func(name, without string) string {
		spec := ec2types.TagSpecification{ResourceType: ec2types.ResourceTypeVolume}
		for key, value := range map[string]string{"Name": name, "KubernetesCluster": w.Cluster, owner: "owned", role: "1", etcd: "a/a,b,c"} {
			if key != without {
				spec.Tags = append(spec.Tags, ec2types.Tag{Key: &key, Value: &value})
			}
		}
		v, err := w.EC2.CreateVolume(t.Context(), &ec2.CreateVolumeInput{AvailabilityZone: new(awstest.Region + "a"), Size: new(int32(20)), TagSpecifications: []ec2types.TagSpecification{spec}})
		if err != nil {
			t.Fatal(err)
		}
		return *v.VolumeId
	}
	want := []cloud.EtcdVolume{
		{ID: create("live", ""), Name: "live", Etcd: "main", Member: "a", Tag: etcd, Zone: awstest.Region + "a", Instance: w.InstanceIDs(controlPlane)[0]},
		{ID: create("copy", "KubernetesCluster"), Name: "copy", Etcd: "main", Member: "a", Tag: etcd, Zone: awstest.Region + "a"},
	}
	for _, tag := range []string{owner, role, etcd} {
		create("ignored", tag)
	}
	p, err := aws.New(t.Context(), aws.Config{Cluster: w.Cluster})
	if err != nil {
		t.Fatal(err)
	}
	got, err := p.EtcdVolumes(t.Context())
	if len(got) > 0 {
		if want[0].Attached = got[0].Attached; got[0].Attached.IsZero() {
			t.Error("the attached volume has no time of attachment")
		}
	}
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("error: %v; (-want +got):\n%s", err, diff)
	}
}
