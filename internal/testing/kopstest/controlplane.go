package kopstest

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/testing/cloudtest"
)

// controlPlaneConfig has the parts of a control-plane group's node configuration that name objects of the state store
// (v1.36.2:tests/integration/update_cluster/minimal_gossip). The arguments are the configBase and the group's name.
const controlPlaneConfig = `KeypairIDs:
  apiserver-aggregator-ca: "1"
  etcd-clients-ca: "1"
  etcd-manager-ca-events: "1"
  etcd-manager-ca-main: "1"
  etcd-peers-ca-events: "1"
  etcd-peers-ca-main: "1"
  kubernetes-ca: "1"
  service-account: "1"
channelsManifest: s3://%[1]s/manifests/channels/kops-channels.yaml
configStore:
  keypairs: s3://%[1]s/pki
  secrets: s3://%[1]s/secrets
etcdManifests:
- s3://%[1]s/manifests/etcd/main-%[2]s.yaml
- s3://%[1]s/manifests/etcd/events-%[2]s.yaml
staticManifests:
- key: kube-apiserver-healthcheck
  path: manifests/static/kube-apiserver-healthcheck.yaml
`

var channelsLines = regexp.MustCompile(`(?m)^(channelsManifest: .*|channels:\n- .*)$`)

// controlPlane completes the node configuration of a control-plane group, and writes the manifests and keysets that it names.
func (k *run) controlPlane(ctx context.Context, group, config string) (string, error) {
	if !strings.Contains(config, "etcdManifests:") {
		config += fmt.Sprintf(controlPlaneConfig, k.base, group)
	}
	channels := "channels:\n- s3://" + k.base + "/addons/bootstrap-channel.yaml"
	if k.release() >= kops.Release136 {
		channels = "channelsManifest: s3://" + k.base + "/manifests/channels/kops-channels.yaml"
	}
	config = channelsLines.ReplaceAllLiteralString(config, channels)
	return config, k.writeNamedObjects(ctx, config)
}

// controlPlaneObjects writes what the control plane's node configurations name. kOps does that in every update, whichever groups it
// is limited to.
func (k *run) controlPlaneObjects(ctx context.Context) error {
	keys, err := k.Store.List(ctx, k.name)
	if err != nil {
		return err
	}
	for _, key := range keys {
		if !strings.Contains(key, "/igconfig/control-plane/") {
			continue
		}
		config, err := k.Store.Get(ctx, key)
		if err != nil {
			return err
		}
		if err := k.writeNamedObjects(ctx, string(config.Data)); err != nil {
			return err
		}
	}
	return nil
}

// writeNamedObjects writes the manifests and keysets that a node configuration names, unless they exist.
func (k *run) writeNamedObjects(ctx context.Context, config string) error {
	existing, err := k.Store.List(ctx, k.name)
	if err != nil {
		return err
	}
	for _, key := range cloudtest.NamedObjects(config) {
		if key = k.name + "/" + key; !slices.Contains(existing, key) {
			if err := k.put(ctx, key, []byte("# written by the fake kops\n")); err != nil {
				return err
			}
		}
	}
	return nil
}
