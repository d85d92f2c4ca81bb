package workloads

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
)

// groupsThatChooseZones returns the instance groups for which the cloud chooses among zones, by name. Karpenter launches a node in the zone
// that its pods need.
func groupsThatChooseZones(o *cloud.Observation) map[string]cloud.Group {
	groups := map[string]cloud.Group{}
	if o.Cloud != cluster.AWS && o.Cloud != cluster.Azure { // elsewhere, kOps creates a machine again where it was
		return groups
	}

	for _, g := range o.Groups {
		if len(g.Zones) > 1 && !g.Karpenter {
			groups[g.Name] = g
		}
	}

	return groups
}

// zonesThatKeepAWorker returns the zones of the instance groups that have enough workers for all their zones.
func zonesThatKeepAWorker(o *cloud.Observation) map[string]bool {
	kept := map[string]bool{}
	for _, g := range o.Groups {
		if g.Role != cluster.RoleNode || g.Desired < len(g.Zones) {
			continue
		}

		for _, zone := range g.Zones {
			kept[zone] = true
		}
	}

	return kept
}

// addZonal records a volume that is in use on a node whose replacement may be in a zone that the volume does not allow.
func (x *volumeIndex) addZonal(pv corev1.PersistentVolume, claim string) {
	zones := zonesOf(pv)
	if len(zones) == 0 {
		return
	}

	for _, node := range x.users[claim] {
		g := x.multiZone[x.groups[node].Name]
		if slices.ContainsFunc(g.Zones, func(zone string) bool { return !slices.Contains(zones, zone) }) {
			keepsNode := slices.ContainsFunc(zones, func(zone string) bool { return x.keptZones[zone] })
			x.zonal = append(x.zonal, audit.ZonalVolume{Claim: claim, Zone: strings.Join(zones, ", "), Group: g.Name, HasFewNodes: !keepsNode})
			return
		}
	}
}

// zonesOf returns the zones to which a volume is tied. The keys of Kubernetes and of the CSI drivers all end alike, such as
// topology.ebs.csi.aws.com/zone. The oldest volumes have only a label.
func zonesOf(pv corev1.PersistentVolume) (zones []string) {
	if pv.Spec.NodeAffinity != nil && pv.Spec.NodeAffinity.Required != nil {
		for _, term := range pv.Spec.NodeAffinity.Required.NodeSelectorTerms {
			for _, e := range term.MatchExpressions {
				if e.Operator == corev1.NodeSelectorOpIn && strings.HasSuffix(e.Key, "/zone") {
					zones = append(zones, e.Values...)
				}
			}
		}
	}

	for _, key := range []string{corev1.LabelTopologyZone, corev1.LabelFailureDomainBetaZone} {
		if zone := pv.Labels[key]; zone != "" {
			zones = append(zones, zone)
		}
	}
	slices.Sort(zones)

	return slices.Compact(zones)
}
