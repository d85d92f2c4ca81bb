package describe

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"

	"go.yaml.in/yaml/v3"
)

// ReadNodeConfig reads a nodeupconfig.yaml of the state store. It fails if the file does
// not say whether the node gossips.
func ReadNodeConfig(data []byte) (c NodeConfig, err error) {
	// The library panics on states that it considers impossible; input must not.
	defer func() {
		if p := recover(); p != nil {
			c, err = NodeConfig{}, errors.New("not YAML: the reader gave up")
		}
	}()
	var doc struct {
		UsesLegacyGossip *bool `yaml:"usesLegacyGossip"`
		UsesNoneDNS      *bool `yaml:"usesNoneDNS"` // kOps 1.37 writes only this one, since it has no gossip
	}
	if err := yaml.Unmarshal(data, &doc); err != nil {
		return NodeConfig{}, fmt.Errorf("not YAML: %w", err)
	}
	if doc.UsesLegacyGossip == nil && doc.UsesNoneDNS == nil {
		return NodeConfig{}, errors.New("it has neither usesLegacyGossip nor usesNoneDNS")
	}
	// What nodeup compares: the SHA-256 of the file as it is (kOps 1.36.2, upup/pkg/fi/nodeup/command.go:154).
	sum := sha256.Sum256(data)
	return NodeConfig{Gossip: doc.UsesLegacyGossip != nil && *doc.UsesLegacyGossip, Hash: base64.StdEncoding.EncodeToString(sum[:])}, nil
}
