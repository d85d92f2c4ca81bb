package drift

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-dev/muster/internal/migrate/change/preview"
)

// A limit says how little of a listed difference an update applies.
type limit int

const (
	neverSent limit = iota + 1
	// onlyAdded items of a list or a map are never removed, though the value of a tag is overwritten.
	onlyAdded
	// neverRead fields are listed as empty, whatever the cloud has.
	neverRead
	// neverCleared lists stay as they are if the spec has none.
	neverCleared
)

// limits are by cloud and TYPE.FIELD. They are from the methods Find and Render of each task in v1.36.2:upup/pkg/fi/cloudup/*tasks.
var limits = map[string]map[string]limit{
	"aws": {
		"AutoscalingGroup.WarmPool": neverSent, "AutoscalingGroup.CapacityRebalance": neverRead, "AutoscalingGroup.Metrics": onlyAdded,
		"AutoscalingGroup.TargetGroups":         onlyAdded, // only --prune detaches one
		"AutoscalingGroup.InstanceRequirements": neverCleared,
		"EventBridgeRule.Tags":                  neverSent, "EventBridgeRule.EventPattern": neverSent,
		"SQS.Tags": neverSent, "SQS.Policy": neverSent, "SQS.MessageRetentionPeriod": neverSent,
		"SSHKey.Tags": onlyAdded, "TargetGroup.Tags": onlyAdded, "VPC.Tags": neverCleared, "IAMInstanceProfile.Tags": neverCleared,
		"SecurityGroup.Description": neverSent, "VPC.AmazonIPv6": neverSent, // which a task of its own creates
	},
	"gce":          {"Disk.Labels": onlyAdded, "InstanceGroupManager.UpdatePolicy": neverCleared, "InstanceGroupManager.TargetPools": neverCleared},
	"digitalocean": {"Volume.Tags": neverSent, "Droplet.Tags": neverSent, "Droplet.VPCName": neverSent, "Droplet.NetworkCIDR": neverSent},
	"hetzner": {
		"LoadBalancer.WellKnownServices": neverSent,
		"ServerGroup.NeedUpdate":         neverSent, // it only labels the outdated servers, which a migration replaces anyway
	},
	"scaleway": {
		"Instance.NeedsUpdate": neverSent, "Instance.Tags": neverSent, "Instance.VolumeSize": neverRead, "Instance.LoadBalancer": neverRead,
		"LoadBalancer.Description": neverRead, "LoadBalancer.SslCompatibilityLevel": neverRead, "LoadBalancer.Type": neverRead,
		"LoadBalancer.LBAddresses": neverCleared, "Volume.Tags": neverRead, "Instance.Role": neverSent,
	},
}

// Effective returns what an update would really change of some resources. kOps also lists differences that it never applies, and fields
// that it never reads.
func (c Cluster) Effective(resources []preview.Resource) (effective []preview.Resource) {
	for _, r := range resources {
		if r.Action == preview.Create && c.isNeverFound(r) {
			continue
		}
		if r.Action == preview.Modify {
			var fields []preview.Field
			for _, f := range r.Fields {
				if f, changes := c.effectivePart(r, c.corrected(r, f)); changes {
					fields = append(fields, f)
				}
			}

			if len(fields) == 0 {
				continue
			}
			r.Fields = fields
		}
		effective = append(effective, r)
	}

	return effective
}

// neverFound are the parts of a load balancer that kOps looks up by an ID which a preview lacks (dotasks/loadbalancer.go:72,
// scalewaytasks/lb_backend.go and lb_frontend.go).
var neverFound = map[string][]string{"digitalocean": {"LoadBalancer"}, "scaleway": {"LBBackend", "LBFrontend"}}

// isNeverFound reports whether a resource exists, although every preview would create it.
func (c Cluster) isNeverFound(r preview.Resource) bool {
	return slices.Contains(neverFound[c.provider()], r.Type) && c.Cloud != nil && len(c.Cloud.LoadBalancers) > 0
}

// corrected returns a field with what Muster has read from the cloud, and without what kOps does not send.
func (c Cluster) corrected(r preview.Resource, f preview.Field) preview.Field {
	g, ofGroup := c.groupOf(r)
	switch {
	case ofGroup && f.Name == "Tags":
		return f.WithEntries(g.Tags)
	case ofGroup && f.Name == "CapacityRebalance" && g.CapacityRebalance != nil:
		f.Old = strconv.FormatBool(*g.CapacityRebalance)
	case f.Name == "BlockDeviceMappings":
		f.New = unsentThroughput.ReplaceAllString(unsentKey.ReplaceAllString(f.New, "${1}null"), "${1}null$2")
	}

	return f
}

// kOps sends the key of an additional volume only if it is encrypted, and its throughput only for gp3 (awstasks/block_device_mappings.go:170).
var (
	unsentKey        = regexp.MustCompile(`("EbsEncrypted":false,"EbsKmsKey":)"[^"]*"`)
	unsentThroughput = regexp.MustCompile(`("EbsVolumeThroughput":)\d+(,"EbsVolumeSize":\w+,"EbsVolumeType":"(?:gp2|io1|io2|st1|sc1|standard)")`)
)

// effectivePart returns what an update would change of a field, and whether that is anything.
func (c Cluster) effectivePart(r preview.Resource, f preview.Field) (_ preview.Field, changes bool) {
	limit := limits[c.provider()][r.Type+"."+f.Name]
	switch {
	case limit == neverSent, f.Name == "WellKnownServices": // which only tells kOps's other tasks what an address is for
		return f, false
	case r.Type == "IAMInstanceProfile" && strings.Contains(f.New, "kubernetes.io/cluster/"+c.Name+": shared"): // which is the operator's own
		return f, false
	case f.Unreadable, f.Text != nil:
		return f, true
	case limit == neverRead && len(preview.Items(f.Old)) == 0, limit == neverCleared && f.New == preview.Unset:
		return f, false
	case isLeftOpen(r, f), isOnlyForSpot(r, f), isSamePrice(f), isLogOff(f):
		return f, false
	case f.IsMap() && !f.Differs() && len(preview.Items(f.Old)) > 0: // kOps compares maps by their entries, so these were split wrongly
		f.Unreadable = true
		return f, true
	case limit == onlyAdded:
		f = f.Keeping(func(lost preview.Item) bool { return !f.IsMap() || !isOverwritten(lost, f) })
	}

	return f, f.Differs()
}

// isOverwritten reports whether a map gets another value for the key of an entry.
func isOverwritten(entry preview.Item, f preview.Field) bool {
	key, _, _ := strings.Cut(entry.Value, ": ")
	return slices.ContainsFunc(preview.Items(f.New), func(i preview.Item) bool { return strings.HasPrefix(i.Value, key+": ") })
}

// isLeftOpen reports whether a field is a nil pointer in the task, which means that its value stays (fi/changes.go, BuildChanges). Such a
// field is listed only beside another change (fi/dryrun_target.go, buildChangeList). An empty list or map looks the same, and is applied.
func isLeftOpen(r preview.Resource, f preview.Field) bool {
	// kOps writes these anew with any other change.
	rewritten := r.Type == templateTask || r.Type == "WarmPool" || r.Type == "Route" || f.Name == "MaxInstanceLifetime" || f.Name == "PermissionsBoundary"
	if f.Name == "MixedInstanceOverrides" { // a spec with a mixed instances policy always has a Spot price, if only an empty one
		return f.New == preview.Unset && r.Field("MixedSpotMaxPrice").New != preview.Unset
	}

	isDifference := func(f preview.Field) bool {
		return f.New != preview.Unset || strings.HasPrefix(f.Old, "[") || f.IsMap()
	}
	return !rewritten && !isDifference(f) && slices.ContainsFunc(r.Fields, isDifference)
}

// isOnlyForSpot reports whether a field is one that kOps writes and reads only together with a Spot price, which a launch template lacks
// without maxPrice, or with a mixed instances policy (awstasks/launchtemplate_target_api.go:138 and :270).
func isOnlyForSpot(r preview.Resource, f preview.Field) bool {
	return r.Type == templateTask && (f.Name == "InstanceInterruptionBehavior" || f.Name == "SpotDurationInMinutes") && f.Old == preview.Unset
}

// isSamePrice reports whether two prices differ only in how they are written.
func isSamePrice(f preview.Field) bool {
	old, oldErr := strconv.ParseFloat(f.Old, 64)
	now, err := strconv.ParseFloat(f.New, 64)
	return strings.HasSuffix(f.Name, "Price") && oldErr == nil && err == nil && old == now
}

// isLogOff reports whether an access log is off, and stays off. AWS keeps the name of its bucket, which kOps then lists.
func isLogOff(f preview.Field) bool {
	const off = `"Enabled":false`
	return f.Name == "AccessLog" && strings.Contains(f.Old, off) && strings.Contains(f.New, off)
}
