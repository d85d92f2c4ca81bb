package audit

import (
	"cmp"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/cluster/upgrade"
	"github.com/muster-dev/muster/internal/kops"
)

// Applied returns the release whose rules the cluster's nodes follow, and what says so;
// from is empty if nothing does. kOps writes kops-version.txt before it changes anything
// else, so after half an update the workers' templates know better.
func (in Input) Applied() (r kops.Release, from string) {
	if version := in.templatesVersion(); version != "" {
		if r, err := kops.ParseRelease(version); err == nil {
			return r, "launch templates of kOps " + version
		}
	}
	r, known := in.release()
	if !known {
		return r, ""
	}
	return r, "kOps " + in.Version
}

// templatesVersion returns the kOps version of the workers' templates; empty if they
// differ or any is not known, or if it is that of the state store.
func (in Input) templatesVersion() string {
	if in.Cloud == nil {
		return ""
	}
	version := ""
	for _, g := range in.Cloud.Groups {
		if g.Role != cluster.RoleNode {
			continue
		}
		if g.Template.Boot == nil || version != "" && g.Template.Boot.KopsVersion != version {
			return ""
		}
		version = g.Template.Boot.KopsVersion
	}
	if version == in.Version {
		return ""
	}
	return version
}

// Topology returns the topology that the cluster's nodes have, by what their templates
// and the store's node configurations show. A None in the spec does not count before an
// update has applied it, nor does its removal, nor hybrid while every worker gossips.
func (in Input) Topology() cluster.Topology {
	if in.noneIsReverted() {
		return cluster.None
	}
	r, _ := in.Applied()
	spec := *in.Spec
	if in.noneIsAhead() {
		spec.DNSType = cluster.DNSPrivate // that of gossip clusters, whatever the type
	}
	t := spec.Topology(r)
	if t == cluster.Hybrid && in.allWorkersGossip() {
		return cluster.Gossip
	}
	return t
}

// TopologyBefore136 returns the topology if a kOps before 1.36 last updated the cluster,
// where nothing says which one did and 1.36 would make another of it; otherwise "".
func (in Input) TopologyBefore136() cluster.Topology {
	_, from := in.Applied()
	if t := in.Spec.Topology(kops.Release135); from == "" && in.Version == "" && !in.noneIsAhead() && t != in.Spec.Topology(kops.Release136) {
		return t
	}
	return ""
}

// assumed says what the verdicts take for granted.
func (in Input) assumed() []string {
	r, from := in.Applied()
	if from != "" || in.Version != "" {
		return nil
	}
	if in.gossips() && in.pathTo(upgrade.MigrationMinimum()) != nil {
		return nil // the upgrade path says which kOps it assumes
	}
	text := "kOps " + r.String() + " last updated the cluster"
	if in.TopologyBefore136() != "" {
		text += " (with kOps " + kops.Release136.String() + " the DNS mode would be " + ModeName(in.Spec.Topology(kops.Release136)) + ")"
	}
	return []string{text + "; if not, pass --kops-version"}
}

// noneIsAhead reports whether the spec says None, and the node configuration of the
// control plane still gossips: kOps writes it anew in the first step of the move.
func (in Input) noneIsAhead() bool {
	return in.Store != nil && in.Spec.UsesNoneDNS() && cluster.IsGossipName(in.Spec.Name) &&
		slices.ContainsFunc(in.Spec.GroupsOf(cluster.RoleControlPlane), func(g cluster.Group) bool { return in.Store.NodeConfigs[g.Name].Gossip })
}

// allWorkersGossip reports whether each worker and each template of one gossips. It is
// false if any was not read.
func (in Input) allWorkersGossip() bool {
	if in.Cloud == nil {
		return false
	}
	some := false
	for _, g := range in.Cloud.Groups {
		if g.Role != cluster.RoleNode {
			continue
		}
		for _, b := range bootsOf(g) {
			b = cmp.Or(b, g.Template.Boot)
			if some = true; bootconfig.Path(b) != cloud.BootGossip {
				return false
			}
		}
	}
	return some
}

// gossips reports whether the topology has gossiping nodes.
func (in Input) gossips() bool {
	t := in.Topology()
	return t == cluster.Gossip || t == cluster.Hybrid
}

// ModeName returns a DNS mode as text for people, in which None is written as in a kOps spec.
func ModeName(t cluster.Topology) string {
	if t == cluster.None {
		return string(cluster.DNSNone)
	}
	return string(t)
}
