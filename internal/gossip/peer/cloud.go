package peer

import (
	"github.com/muster-dev/muster/internal/cluster/cloud/open"
	"github.com/muster-dev/muster/internal/gossip/protokube"
)

// clouds are all clouds on which kOps supports gossip.
func clouds() protokube.Clouds {
	all := protokube.Clouds{}
	for _, c := range open.GossipClouds() {
		all[c] = open.OnNode(c)
	}
	return all
}
