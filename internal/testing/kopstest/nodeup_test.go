package kopstest

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

func TestFirstBootFailsWhereNodeupWould(t *testing.T) {
	const (
		everything = `{"Statement": {"Effect": "Allow", "Action": "*", "Resource": "*"}}`
		noKMS      = `{"Statement": [{"Effect": "Allow", "Action": ["*"], "Resource": "*"}, {"Effect": "Deny", "Action": "kms:Generate*", "Resource": "*"}]}`
		otherGroup = `{"Statement": [{"Effect": "Allow", "NotAction": "s3:*", "Resource": "*"}, {"Effect": "Allow", "Action": "s3:Get*", "Resource": "arn:aws:s3:::state/lyra/igconfig/control-plane/*"}]}`
	)
	gossip := cloud.BootConfig{KopsVersion: "1.35.2", ConfigBase: "s3://state/lyra", ConfigHash: "current"}
	byServers := func(hash string, hosts ...string) cloud.BootConfig {
		boot := cloud.BootConfig{KopsVersion: "1.36.2", APIServerIPs: []string{"10.0.0.1"}, ConfigHash: hash}
		for _, host := range hosts {
			boot.Servers = append(boot.Servers, "https://"+host+":3988/")
		}
		return boot
	}
	for name, tt := range map[string]struct {
		boot     cloud.BootConfig
		policy   string
		meshDown bool
		want     string
	}{
		"gossip":                          {boot: gossip, policy: everything},
		"gossip without a mesh":           {boot: gossip, policy: everything, meshDown: true, want: "no such host"},
		"nodeup 1.35 without KMS":         {boot: gossip, policy: noKMS, want: "kms:GenerateRandom"},
		"gossip without the state store":  {boot: gossip, policy: otherGroup, want: "s3:GetObject"},
		"nodeup 1.36 without KMS":         {boot: byServers("current", "10.0.0.1"), policy: noKMS},
		"only the second server answers":  {boot: byServers("current", "10.0.0.2", "10.0.0.1"), policy: noKMS, want: "10.0.0.2"},
		"a server that does not resolve":  {boot: byServers("current", "kops-controller.internal.lyra"), policy: noKMS, want: "does not resolve"},
		"user-data from before an update": {boot: byServers("outdated", "10.0.0.1"), policy: noKMS, want: "hash mismatch"},
	} {
		healthy := []cloud.Target{{Health: cloud.TargetHealthy}}
		o := &cloud.Observation{
			Roles: []cloud.Role{{Name: "nodes", Policies: map[string]string{"nodes": tt.policy}}},
			LoadBalancers: []cloud.LoadBalancer{{
				Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.1")},
				Listeners: []cloud.Listener{{Port: 443, Targets: healthy}, {Port: 3988, Targets: healthy}},
			}},
		}
		g := cloud.Group{Name: "nodes-a", Role: cluster.RoleNode, Template: cloud.Template{Permissions: "nodes"}}
		err := firstBoot(o, g, cloud.Instance{Boot: &tt.boot}, nodeConfig{Gossip: true, hash: "current"}, !tt.meshDown)
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: error %v, want %q", name, err, tt.want)
		}
	}
}
