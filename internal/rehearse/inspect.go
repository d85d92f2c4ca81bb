package rehearse

import (
	"debug/buildinfo"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/rehearse/evidence"
)

// gossipModules and cloudModules are prefixes of modules that a node without gossip
// must not link: the gossip libraries that Muster or kOps use, and the cloud
// vendors' SDKs.
var (
	gossipModules = []string{
		"github.com/hashicorp/memberlist",
		"github.com/hashicorp/serf",
		"github.com/weaveworks/mesh",
		"github.com/jacksontj/memberlistmesh",
	}
	cloudModules = []string{
		"github.com/aws/",
		"cloud.google.com/",
		"google.golang.org/api",
		"github.com/Azure/",
		"github.com/digitalocean/",
		"github.com/hetznercloud/",
		"github.com/gophercloud/",
		"github.com/scaleway/",
	}
)

// inspectBinaries reads the linked modules from the binaries that the plan runs on nodes. Binaries that only simulate
// kOps's components are left out.
func (c Config) inspectBinaries() ([]evidence.Binary, error) {
	p := c.Binaries
	if c.usesKopsWorkers() {
		return []evidence.Binary{}, nil
	}
	if c.Plan.Problem.Via != plan.Lab {
		agent, err := inspectBinary("nodes of a cluster without a load balancer", p.Agent)
		return []evidence.Binary{agent}, err
	}
	agent, err := inspectBinary("workers in hybrid, every node in None", p.Agent)
	if err != nil {
		return nil, err
	}
	peer, err := inspectBinary("control plane in gossip and hybrid, workers in gossip", p.Peer)
	return []evidence.Binary{peer, agent}, err
}

// inspectBinary reads the size and the linked Go modules of a binary. role describes the nodes that run it.
func inspectBinary(role, path string) (evidence.Binary, error) {
	p := evidence.Binary{Role: role, Name: filepath.Base(path), GossipLibraries: []string{}, Clouds: []string{}}
	info, err := buildinfo.ReadFile(path)
	if err != nil {
		return p, fmt.Errorf("read the build information of %s: %w", path, err)
	}
	stat, err := os.Stat(path)
	if err != nil {
		return p, err
	}
	p.Bytes = stat.Size()
	for _, dep := range info.Deps {
		p.Modules = append(p.Modules, dep.Path+" "+dep.Version)
		if hasAnyPrefix(dep.Path, gossipModules) {
			p.GossipLibraries = append(p.GossipLibraries, dep.Path)
		}
		if hasAnyPrefix(dep.Path, cloudModules) {
			p.Clouds = append(p.Clouds, dep.Path)
		}
	}
	return p, nil
}

func hasAnyPrefix(path string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(path, p) })
}
