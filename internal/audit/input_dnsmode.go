package audit

import (
	"cmp"
	"slices"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/cloud/bootconfig"
	"github.com/muster-dev/muster/internal/kops"
)

// AppliedRelease returns the kOps release whose rules the cluster's nodes follow, and the evidence; from is empty if
// there is none. kOps writes kops-version.txt before it changes anything else, so after a partial update the workers'
// launch templates are more reliable.
func (in Input) AppliedRelease() (r kops.Release, from string) {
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

// DNSMode returns the DNS mode of the cluster's nodes, according to their launch templates and the node configurations
// in the state store. Setting or removing None in the spec does not count until an update has applied it, and hybrid
// does not count while every worker gossips.
func (in Input) DNSMode() cluster.DNSMode {
	if in.isNoneReverted() {
		return cluster.None
	}
	r, _ := in.AppliedRelease()
	spec := *in.Spec
	if in.isNoneUnapplied() {
		spec.DNSType = cluster.DNSPrivate // that of gossip clusters, whatever the type
	}
	t := spec.DNSMode(r)
	if t == cluster.Hybrid && in.allWorkersGossip() {
		return cluster.Gossip
	}
	return t
}

// DNSModeBefore136 returns the DNS mode that the cluster has if a kOps before 1.36 last updated it. It is empty unless
// the version is unknown and 1.36 would choose another mode.
func (in Input) DNSModeBefore136() cluster.DNSMode {
	_, from := in.AppliedRelease()
	if t := in.Spec.DNSMode(kops.LastGossipOnlyRelease); from == "" && in.Version == "" && !in.isNoneUnapplied() && t != in.Spec.DNSMode(kops.MigrationRelease) {
		return t
	}
	return ""
}

// describeAssumedKopsVersion returns the report's line on which kOps it assumes; nil if it needs none.
func (in Input) describeAssumedKopsVersion() []string {
	r, from := in.AppliedRelease()
	if from != "" || in.Version != "" {
		return nil
	}
	if in.isTooOld() {
		return nil // the upgrade path says which kOps it assumes
	}
	text := "kOps " + r.String() + " last updated the cluster"
	if in.DNSModeBefore136() != "" {
		text += " (with kOps " + kops.MigrationRelease.String() + " the DNS mode would be " + ModeName(in.Spec.DNSMode(kops.MigrationRelease)) + ")"
	}
	return []string{text + "; if not, pass --kops-version"}
}

// isNoneUnapplied reports whether the spec has None while the control plane's node configuration, which kOps rewrites
// in the first step of the migration, still has gossip.
func (in Input) isNoneUnapplied() bool {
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
		for _, b := range bootConfigsOf(g) {
			b = cmp.Or(b, g.Template.Boot)
			if some = true; bootconfig.Path(b) != cloud.BootGossip {
				return false
			}
		}
	}
	return some
}

// usesGossip reports whether the DNS mode is gossip or hybrid.
func (in Input) usesGossip() bool {
	t := in.DNSMode()
	return t == cluster.Gossip || t == cluster.Hybrid
}

func (in Input) usesHostedDNS() bool {
	t := in.DNSMode()
	return t == cluster.Public || t == cluster.Private
}

// ModeName returns a DNS mode for display, with None written as in a kOps spec.
func ModeName(t cluster.DNSMode) string {
	if t == cluster.None {
		return string(cluster.DNSNone)
	}
	return string(t)
}
