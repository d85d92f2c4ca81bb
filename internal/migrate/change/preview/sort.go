package preview

import (
	"regexp"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster/unapplied"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/migrate/tool/redact"
)

// Summary is a preview, sorted by cause. A resource that changes for several causes is in several lists.
type Summary struct {
	// Kops is the version that made the preview.
	Kops string `json:"kops"`
	// Migration is what the change of DNS mode needs.
	Migration []Change `json:"migration"`
	// Upgrade is what comes with this kOps version.
	Upgrade []Change `json:"upgrade"`
	// Unapplied is what the last kOps would change, too: edits of the spec, and changes made to the cloud by hand.
	Unapplied []Change `json:"unapplied"`
	// Versions are the components that are upgraded.
	Versions []Version `json:"versions"`
}

// Change is a change of one resource, without values.
type Change struct {
	Action Action   `json:"action"`
	Type   string   `json:"type"`
	Name   string   `json:"name"`
	Fields []string `json:"fields,omitempty"`
}

// Causes is what is known apart from the preview.
type Causes struct {
	// Kops is the version that made the preview, and LastKops the one that last updated the cluster.
	Kops, LastKops string
	// Migrates is true if the update changes the DNS mode.
	Migrates bool
	// Edits are the unapplied edits that were found without kOps.
	Edits []unapplied.Change
	// Baseline is what LastKops would really change with the unedited spec; nil if it was not asked.
	Baseline []Resource
}

// Sort groups the changes in kOps's preview by cause: the migration, the kOps upgrade, or spec edits never applied.
// kOps does not say why a resource changes, so this goes by the baseline, the known edits, and its type and fields.
func Sort(resources []Resource, c Causes) Summary {
	s := Summary{Kops: c.Kops, Migration: []Change{}, Upgrade: []Change{}, Unapplied: []Change{}, Versions: versionsIn(resources)}
	baseline := map[[3]string]Resource{}
	for _, r := range c.Baseline {
		baseline[r.key()] = r
	}

	for _, r := range resources {
		earlier, inBaseline := baseline[r.key()]
		ofSpec, others := r.splitFields(earlier)

		comesOrGoesAnyway := r.Action != Modify && (inBaseline || c.isCausedByEdit(r))
		onlyFollowsSpec := len(ofSpec) > 0 && len(others) == 0
		if isUserDefined(r) || comesOrGoesAnyway || onlyFollowsSpec {
			s.Unapplied = append(s.Unapplied, r.toRedactedChange(r.changedFieldNames()))
			continue
		}

		migration, upgrade := c.attribute(r)
		if migration {
			s.Migration = append(s.Migration, r.toRedactedChange(others))
		}
		if upgrade {
			s.Upgrade = append(s.Upgrade, r.toRedactedChange(others))
		}

		baselineChangesText := slices.ContainsFunc(earlier.Fields, func(f Field) bool { return f.Text != nil })
		hasNoOtherCause := !migration && !upgrade
		if c.showsEdit(r) || baselineChangesText || hasNoOtherCause {
			s.Unapplied = append(s.Unapplied, r.toRedactedChange(r.changedFieldNames()))
		} else if len(ofSpec) > 0 {
			s.Unapplied = append(s.Unapplied, r.toRedactedChange(ofSpec))
		}
	}

	return s
}

// attribute reports whether the migration and the kOps version change a resource.
func (c Causes) attribute(r Resource) (migration, upgrade bool) {
	if c.Kops == c.LastKops {
		return c.Migrates && (r.AffectsControlPlaneAccess() || isRendered(r)), false
	}
	migration = c.Migrates && r.AffectsControlPlaneAccess()
	return migration, !migration || isRewrittenByEveryRelease(r)
}

func (r Resource) toRedactedChange(fields []string) Change {
	return Change{Action: r.Action, Type: r.Type, Name: humanize.Clip(redact.Text(r.Name), 200), Fields: fields}
}

func (r Resource) changedFieldNames() (names []string) {
	if r.Action != Modify {
		return nil
	}

	for _, f := range r.Fields {
		if f.Name != "" {
			names = append(names, f.Name)
		}
	}
	return names
}

// specFields are the fields of cloud resources that follow from the spec alone, whatever the release.
var specFields = map[string][]string{
	"AutoscalingGroup": {"MinSize", "MaxSize", "Subnets", "MixedInstanceOverrides", "MixedOnDemandBase", "MixedOnDemandAboveBase", "SuspendProcesses"},
	"LaunchTemplate":   {"InstanceType", "ImageID", "RootVolumeSize", "SpotPrice", "SSHKey", "Tenancy", "AssociatePublicIP"},
	"EBSVolume":        {"SizeGB"},
	"InstanceTemplate": {"MachineType", "BootDiskImage", "BootDiskSizeGB"},

	"InstanceGroupManager": {"TargetSize"},
}

// splitFields splits a resource's changed fields into those that follow from the cluster spec alone, and the others. baseline is
// what the last kOps would change of it.
func (r Resource) splitFields(baseline Resource) (ofSpec, others []string) {
	for _, name := range r.changedFieldNames() {
		earlier := baseline.Field(name)
		baselineChangesValue := earlier.Name != "" && earlier.Text == nil
		if slices.Contains(specFields[r.Type], name) || baselineChangesValue {
			ofSpec = append(ofSpec, name)
		} else {
			others = append(others, name)
		}
	}

	return ofSpec, others
}

// isUserDefined reports whether a resource exists only because the spec asks for it.
func isUserDefined(r Resource) bool {
	if r.Type == "IAMRolePolicy" {
		return strings.HasPrefix(r.Name, "additional.")
	}
	return r.Action == Create && slices.Contains([]string{"AutoscalingGroup", "LaunchTemplate", "Subnet", "SSHKey"}, r.Type)
}

// editedRules are the fields that security group rules come from, with a part of the names of those rules.
var editedRules = map[string]string{"spec.sshAccess": "22", "spec.kubernetesApiAccess": "443", "spec.nodePortAccess": "nodeport"}

// isCausedByEdit reports whether a known edit creates or deletes a resource.
func (c Causes) isCausedByEdit(r Resource) bool {
	for _, e := range c.Edits {
		part, makesRules := editedRules[e.Field]
		if makesRules && r.Type == "SecurityGroupRule" && strings.Contains(r.Name, part) {
			return true
		}

		isOfWholeGroup := e.Field == ""
		belongsToGroup := r.Name == "nodeupconfig-"+e.Group || strings.HasPrefix(r.Name, e.Group+".")
		if isOfWholeGroup && belongsToGroup {
			return true
		}
	}

	return false
}

var itemName = regexp.MustCompile(`\[[^]]*\]`)

// showsEdit reports whether the diff of a file that kOps renders from the spec has the key of a known edit.
func (c Causes) showsEdit(r Resource) bool {
	if r.Type != "ManagedFile" {
		return false
	}

	for _, e := range c.Edits {
		if r.Name == "cluster-completed.spec" && e.Group == "" {
			return true
		}

		field := itemName.ReplaceAllString(e.Field, "")
		key := field[strings.LastIndex(field, ".")+1:]
		if key != "" && strings.HasPrefix(r.Name, "nodeupconfig-"+e.Group) && r.changesKey(key) {
			return true
		}
	}

	return false
}

// changesKey reports whether a line of YAML with a key changes, in any case and at any depth.
func (r Resource) changesKey(key string) bool {
	return r.anyChangedDiffLineMatches(func(line string) bool {
		name, _, _ := strings.Cut(strings.TrimLeft(line, " -"), ":")
		return strings.EqualFold(name, key)
	})
}

func (r Resource) anyChangedDiffLineMatches(match func(string) bool) bool {
	for _, f := range r.Fields {
		lost, gained := f.Text.Lines()
		if slices.ContainsFunc(lost, match) || slices.ContainsFunc(gained, match) {
			return true
		}
	}
	return false
}

// AffectsControlPlaneAccess reports whether a resource decides how nodes reach the control plane.
func (r Resource) AffectsControlPlaneAccess() bool {
	switch r.Type {
	case "NetworkLoadBalancer", "NetworkLoadBalancerListener", "TargetGroup", "ClassicLoadBalancer":
		return true
	case "SecurityGroup", "SecurityGroupRule":
		return strings.Contains(r.Name, "elb") || strings.Contains(r.Name, "kops-controller")
	case "AutoscalingGroup":
		return slices.Contains(r.changedFieldNames(), "TargetGroups") || slices.Contains(r.changedFieldNames(), "LoadBalancers")
	case "IAMRolePolicy":
		return strings.HasPrefix(r.Name, "nodes.")
	case "AddonManifest":
		return strings.Contains(r.Name, "-addons-dns-controller.")
	}

	return r.anyChangedDiffLineMatches(func(line string) bool {
		return strings.HasPrefix(line, "APIServerIPs:") || strings.HasPrefix(line, "usesLegacyGossip:") || strings.HasPrefix(line, "usesNoneDNS:")
	})
}

// isRewrittenByEveryRelease reports whether a resource names kOps's own binaries.
func isRewrittenByEveryRelease(r Resource) bool {
	return r.Type == "LaunchTemplate" || r.Type == "InstanceTemplate" || strings.HasPrefix(r.Name, "nodeupconfig-")
}

// isRendered reports whether a resource is a file that kOps renders from the whole spec, the DNS mode included.
func isRendered(r Resource) bool {
	return isRewrittenByEveryRelease(r) || r.Type == "ManagedFile" || r.Type == "AddonManifest" || r.Type == "BootstrapChannel"
}
