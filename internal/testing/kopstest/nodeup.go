package kopstest

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/spec"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/testing/iamtest"
)

// nodeConfig is what a fake node takes from the nodeupconfig.yaml that kOps rendered for its group.
type nodeConfig struct {
	Gossip  bool `yaml:"usesLegacyGossip"`
	Kubelet struct {
		// NodeLabels are also in the group's tags, from which kops-controller copies them to the Node
		// (v1.36.2:pkg/nodelabels/builder.go). The group's name is among them only if its spec.nodeLabels has it.
		NodeLabels map[string]string `yaml:"nodeLabels"`
	} `yaml:"KubeletConfig"`

	hash string
}

func configFolder(g cloud.Group) string {
	if g.Role == cluster.RoleControlPlane {
		return "control-plane"
	}
	return strings.ToLower(string(g.Role))
}

// readNodeConfig returns the node configuration of a group; the zero value if it has none.
func (b *Booter) readNodeConfig(ctx context.Context, g cloud.Group) (c nodeConfig, err error) {
	object, err := b.Store.Get(ctx, store.Paths(b.Cluster).NodeConfig(configFolder(g), g.Name))
	if errors.Is(err, store.ErrNotFound) {
		return c, nil
	}
	if err != nil {
		return c, err
	}
	sum := sha256.Sum256(object.Data)
	c.hash = base64.StdEncoding.EncodeToString(sum[:])
	return c, spec.Decode(object.Data, &c)
}

// UserData returns the boot configuration that an instance was launched with; nil if it is not known.
func UserData(g cloud.Group, i cloud.Instance) *cloud.BootConfig {
	if i.Boot == nil && i.Generation == cloud.GenerationNew {
		return g.Template.Boot
	}
	return i.Boot
}

// AuthorizeBoot returns the error of the first call to AWS that an instance needs to boot, and that its role does not allow.
func AuthorizeBoot(o *cloud.Observation, g cloud.Group, boot *cloud.BootConfig) error {
	var calls []iamtest.Call
	if release, err := kops.ParseRelease(boot.KopsVersion); err == nil && release < kops.Release136 {
		calls = append(calls, iamtest.Call{Action: "kms:GenerateRandom", Resource: "*"}) // v1.35.1:upup/pkg/fi/nodeup/command.go:109
	}
	if len(boot.Servers) == 0 {
		object := fmt.Sprintf("arn:aws:s3:::%s/igconfig/%s/%s/nodeupconfig.yaml", strings.TrimPrefix(boot.ConfigBase, "s3://"), configFolder(g), g.Name)
		// protokube finds its gossip seeds by their tags, and on a control-plane node etcd-manager its peers.
		calls = append(calls, iamtest.Call{Action: "s3:GetObject", Resource: object}, iamtest.Call{Action: "ec2:DescribeInstances", Resource: "*"})
	}
	for _, call := range calls {
		if err := Authorize(o.Roles, g.Template.Permissions, call); err != nil {
			return err
		}
	}
	return nil
}

// firstBoot returns why a new instance on AWS does not get as far as a kubelet that reaches the API; nil if it does. It follows
// v1.36.2:upup/pkg/fi/nodeup/command.go. meshUp says whether a control-plane node is in the gossip mesh.
func firstBoot(o *cloud.Observation, g cloud.Group, i cloud.Instance, config nodeConfig, meshUp bool) error {
	boot := UserData(g, i)
	if boot == nil {
		return errors.New("no user-data")
	}
	if err := AuthorizeBoot(o, g, boot); err != nil {
		return err
	}
	if len(boot.Servers) > 0 {
		if err := reachConfigServer(o, boot); err != nil {
			return err
		}
	}
	if boot.ConfigHash != "" && boot.ConfigHash != config.hash {
		return errors.New("nodeup config hash mismatch")
	}
	switch {
	case g.Role == cluster.RoleControlPlane: // it has its own API server
	case len(boot.APIServerIPs) > 0: // nodeup/pkg/model/etc_hosts.go
		if !slices.ContainsFunc(boot.APIServerIPs, func(ip string) bool { return ask(o, ip, 443) != 0 }) {
			return errors.New("no address of the API answers")
		}
	case !config.Gossip || !meshUp:
		return errors.New("lookup api.internal: no such host")
	}
	return nil
}

// reachConfigServer returns why nodeup gets no answer from kops-controller. It retries the first server for ever, and so never
// asks another (v1.36.2:pkg/kopscontrollerclient/client.go, Query).
func reachConfigServer(o *cloud.Observation, boot *cloud.BootConfig) error {
	server, err := url.Parse(boot.Servers[0])
	if err != nil {
		return err
	}
	hosts := []string{server.Hostname()}
	if boot.Listed { // a boothook has written the name into /etc/hosts
		hosts = boot.APIServerIPs
	}
	if !slices.ContainsFunc(hosts, func(host string) bool { return ask(o, host, kops.ControllerPort) != 0 }) {
		return fmt.Errorf("request to kops-controller failed: %s does not resolve or answer", server.Host)
	}
	return nil
}
