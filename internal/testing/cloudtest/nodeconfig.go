package cloudtest

import (
	"regexp"
	"strings"
)

var (
	keypairLines = regexp.MustCompile(`(?m)^KeypairIDs:\n((?:  .*\n)+)`)
	manifestKey  = regexp.MustCompile(`(?m)[/ ](manifests/(?:etcd|static|channels)/\S+)$`)
)

// NamedObjects returns the manifests and keysets that kOps writes along with the node configuration of a control-plane group,
// as keys below the cluster's folder.
func NamedObjects(nodeConfig string) (keys []string) {
	for _, m := range manifestKey.FindAllStringSubmatch(nodeConfig, -1) {
		keys = append(keys, m[1])
	}
	if m := keypairLines.FindStringSubmatch(nodeConfig); m != nil {
		for line := range strings.Lines(m[1]) {
			name, _, _ := strings.Cut(strings.TrimSpace(line), ":")
			keys = append(keys, "pki/private/"+name+"/keyset.yaml")
		}
	}
	return keys
}
