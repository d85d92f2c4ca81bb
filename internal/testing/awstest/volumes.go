package awstest

import (
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"

	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// createEtcdVolumes creates the volumes that kOps gives the members in the sample's spec by default (v1.36.2:pkg/model/master_volumes.go:142).
func (l loader) createEtcdVolumes() {
	type member struct {
		Name            string
		InstanceGroup   string `yaml:"instanceGroup"`
		EncryptedVolume bool   `yaml:"encryptedVolume"`
	}
	var config struct {
		Spec struct {
			EtcdClusters []struct {
				Name    string
				Members []member `yaml:"etcdMembers"`
			} `yaml:"etcdClusters"`
		}
	}
	name := l.sample.Name
	must(l.t, spec.Decode([]byte(l.sample.Store.Objects[name+"/config"]), &config))
	for _, etcd := range config.Spec.EtcdClusters {
		var names []string
		for _, m := range etcd.Members {
			names = append(names, m.Name)
		}
		slices.Sort(names)
		for _, m := range etcd.Members {
			_, err := l.ec2.CreateVolume(l.t.Context(), &ec2.CreateVolumeInput{
				AvailabilityZone: new(l.zoneOf(m.InstanceGroup)), Encrypted: &m.EncryptedVolume,
				VolumeType: ec2types.VolumeTypeGp3, Size: new(int32(20)), Iops: new(int32(3000)), Throughput: new(int32(125)),
				TagSpecifications: l.tagSpecifications(ec2types.ResourceTypeVolume, map[string]string{
					"Name": m.Name + ".etcd-" + etcd.Name + "." + name, "KubernetesCluster": name, "kubernetes.io/cluster/" + name: "owned",
					"k8s.io/etcd/" + etcd.Name: m.Name + "/" + strings.Join(names, ","), "k8s.io/role/control-plane": "1", "k8s.io/role/master": "1",
				}),
			})
			must(l.t, err)
		}
	}
}

// zoneOf returns the zone of a control-plane group.
func (l loader) zoneOf(group string) string {
	groups, subnets := l.sample.AutoScalingGroups, l.sample.Subnets
	g := groups[slices.IndexFunc(groups, func(g fixture.AutoScalingGroup) bool { return strings.HasPrefix(g.Name, group+".") })]
	return subnets[slices.IndexFunc(subnets, func(s fixture.Network) bool { return s.ID == g.Subnets[0] })].Zone
}

// CopyEtcdVolume creates a detached volume with the tags of the one that has a Name, apart from that name.
func CopyEtcdVolume(t testing.TB, name string) {
	t.Helper()
	cfg, err := config.LoadDefaultConfig(t.Context())
	must(t, err)
	api := ec2.NewFromConfig(cfg)
	found, err := api.DescribeVolumes(t.Context(), &ec2.DescribeVolumesInput{Filters: []ec2types.Filter{{Name: new("tag:Name"), Values: []string{name}}}})
	must(t, err)
	original := found.Volumes[0]
	tags := slices.DeleteFunc(original.Tags, func(tag ec2types.Tag) bool { return *tag.Key == "Name" })
	_, err = api.CreateVolume(t.Context(), &ec2.CreateVolumeInput{
		AvailabilityZone: original.AvailabilityZone, Size: original.Size,
		TagSpecifications: []ec2types.TagSpecification{{ResourceType: ec2types.ResourceTypeVolume, Tags: tags}},
	})
	must(t, err)
}
