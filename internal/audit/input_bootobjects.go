package audit

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// BootObject is an object that a control-plane node reads from the state store while it boots.
type BootObject struct {
	URL string
	// LegacyURL is where nodeup looks if there is nothing at URL; empty for most.
	LegacyURL string
}

// legacyKeysets are the former names of keysets (v1.36.2:upup/pkg/fi/vfs_keystorereader.go:105).
var legacyKeysets = map[string]string{"service-account": "master", "kubernetes-ca": "ca"}

// BootObjects returns the objects that the nodeupconfig.yaml of a control-plane group names, for kOps 1.35 and 1.36. The
// sources are channels.go, manifests.go, kube_apiserver_healthcheck.go, kube_apiserver.go and context.go in nodeup/pkg/model.
func BootObjects(nodeConfig []byte, configBase string) ([]BootObject, error) {
	var c struct {
		Channels         []string                           // up to kOps 1.35
		ChannelsManifest string                             `yaml:"channelsManifest"`
		EtcdManifests    []string                           `yaml:"etcdManifests"`
		StaticManifests  []struct{ Path string }            `yaml:"staticManifests"`
		KeypairIDs       map[string]string                  `yaml:"KeypairIDs"`
		ConfigStore      struct{ Keypairs, Secrets string } `yaml:"configStore"`
		APIServerConfig  struct {
			EncryptionConfigSecretHash string `yaml:"EncryptionConfigSecretHash"`
		} `yaml:"APIServerConfig"`
	}
	if err := yaml.Unmarshal(nodeConfig, &c); err != nil {
		return nil, fmt.Errorf("read the node configuration: %s", summarizeYAMLError(err))
	}
	var objects []BootObject
	// The first channel is kOps's own. A node works without the others, which are spec.addons.
	for _, url := range slices.Concat(c.Channels[:min(len(c.Channels), 1)], []string{c.ChannelsManifest}, c.EtcdManifests) {
		if url != "" {
			objects = append(objects, BootObject{URL: url})
		}
	}
	// Since 1.36 that manifest names the channel (v1.36.2:pkg/model/components/channels/model.go:93).
	if c.ChannelsManifest != "" {
		objects = append(objects, BootObject{URL: joinURL(configBase, "addons/bootstrap-channel.yaml")})
	}
	for _, m := range c.StaticManifests {
		objects = append(objects, BootObject{URL: joinURL(configBase, m.Path)})
	}
	if c.ConfigStore.Keypairs == "" { // older releases have it in the cluster's spec
		return objects, nil
	}
	keyset := func(name string) string { return joinURL(c.ConfigStore.Keypairs, "private/"+name+"/keyset.yaml") }
	for _, name := range slices.Sorted(maps.Keys(c.KeypairIDs)) {
		object := BootObject{URL: keyset(name)}
		if legacy, renamed := legacyKeysets[name]; renamed {
			object.LegacyURL = keyset(legacy)
		}
		objects = append(objects, object)
	}
	if c.APIServerConfig.EncryptionConfigSecretHash != "" {
		objects = append(objects, BootObject{URL: joinURL(c.ConfigStore.Secrets, "encryptionconfig")})
	}
	return objects, nil
}

func joinURL(base, path string) string { return strings.TrimRight(base, "/") + "/" + path }
