package problem

import (
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud"
)

func TestAWorkersRoleIsReadInEveryPartition(t *testing.T) {
	for _, partition := range []string{"aws", "aws-cn", "aws-us-gov", "aws-eusc", "aws-iso", "aws-iso-b", "aws-iso-e", "aws-iso-f"} {
		role := cloud.Role{Kind: cloud.KindPolicy, Policies: map[string]string{"nodes": `{"Statement":[
			{"Effect":"Allow","Action":"ec2:DescribeInstances","Resource":"*"},
			{"Effect":"Allow","Action":"s3:Get*","Resource":"arn:` + partition + `:s3:::state/a.k8s.local/igconfig/node/*"}]}`}}
		for store, want := range map[string]cloud.Answer{"state/a.k8s.local": cloud.Yes, "state/b.k8s.local": cloud.No, "": cloud.Unknown} {
			if got := allowsGossipBoot(role, store, cloud.No); got != want {
				t.Errorf("%s, state store %q: %s, want %s", partition, store, got, want)
			}
		}
	}
}
