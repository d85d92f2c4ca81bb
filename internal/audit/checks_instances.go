package audit

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/humanize"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/lists"
)

const instanceSettingMayBeLost = "MU770"

// An InstanceLoss is what instances of one group have of one kind, and their replacements would lack.
type InstanceLoss struct {
	Kind  cloud.SettingKind
	Group string
	Role  cluster.Role
	// Key is that of a tag which the spec cannot hold. It is apart from the other tags, so that they can be kept.
	Key string
	// Doubt says why nothing may be lost. Such a loss is only a warning.
	Doubt string

	Settings  []cloud.InstanceSetting
	GroupSize int

	// Assignments are the values of kops edit instancegroup --set that give the settings to new instances. If there is none, Obstacle says
	// what to do instead.
	Assignments []string
	Obstacle    string
}

// Name identifies the loss among those of its kind.
func (l InstanceLoss) Name() string {
	if l.Key == "" {
		return l.Group
	}

	return l.Group + "/" + l.Key
}

// Subject is that of its finding.
func (l InstanceLoss) Subject() string { return string(l.Kind) + "/" + l.Name() }

// DeletesData reports whether a volume would be deleted with its instance.
func (l InstanceLoss) DeletesData() bool {
	return slices.ContainsFunc(l.Settings, func(s cloud.InstanceSetting) bool { return s.IsDeleted })
}

// An InstanceRow is a finding about instances as the cells of a table. It is zero for any other finding.
type InstanceRow struct {
	Kind cloud.SettingKind
	// Instances is the ID of the only instance, or says how many have the settings.
	Instances, What string
}

// mostNamed is how many settings of a loss are named. There may be one for each of a thousand instances.
const mostNamed = 6

// Row returns the loss for a table.
func (l InstanceLoss) Row() InstanceRow {
	texts, instances := map[string]bool{}, map[string]bool{}
	for _, s := range l.Settings {
		texts[s.Text], instances[s.Instance] = true, true
	}

	named := slices.Sorted(maps.Keys(texts))
	if len(named) > mostNamed {
		named = append(named[:mostNamed], "and "+humanize.Thousands(len(named)-mostNamed)+" more")
	}

	row := InstanceRow{Kind: l.Kind, Instances: l.Settings[0].Instance, What: strings.Join(named, "; ")}
	if len(instances) > 1 {
		row.Instances = humanize.Thousands(len(instances)) + " of " + humanize.Thousands(l.GroupSize)
	}
	if l.Doubt != "" {
		row.What += " (" + l.Doubt + ")"
	}

	return row
}

// String says what new instances would lack.
func (l InstanceLoss) String() string {
	row := l.Row()
	owners := row.Instances + " instances have"
	if row.Instances == l.Settings[0].Instance {
		owners = row.Instances + " has"
	}

	return fmt.Sprintf("new nodes of %s would lack what %s: %s", l.Group, owners, row.What)
}

// IsOnAllInstances reports whether every instance of the group has every setting, as each new one would with them in the spec.
func (l InstanceLoss) IsOnAllInstances() bool {
	owners := map[string]int{}
	for _, s := range l.Settings {
		owners[s.Text]++
	}

	return slices.Min(slices.Collect(maps.Values(owners))) >= l.GroupSize
}

// KeptInstanceSettings returns the settings of instances that the spec has, although no update has applied it yet.
func (in Input) KeptInstanceSettings() (kept []cloud.InstanceSetting) {
	specs := in.groupSpecs()
	for _, s := range in.Inspection.Run.InstanceSettings {
		if specHolds(specs[s.Group], s) {
			kept = append(kept, s)
		}
	}

	return kept
}

// groupSpecs returns the specs of the instance groups by name.
func (in Input) groupSpecs() map[string]kops.Field {
	specs := map[string]kops.Field{}
	for _, g := range in.Manifest.Spec.Groups {
		specs[g.Name] = g.Spec
	}

	return specs
}

// InstanceLosses returns the settings of instances that the spec lacks, sorted by kind and group.
func (in Input) InstanceLosses() (all []InstanceLoss) {
	type lossID struct{ kind, group, key, doubt string }

	specs, tags := in.groupSpecs(), countTagValues(in.Inspection.Run.InstanceSettings)
	losses := map[lossID]*InstanceLoss{}
	for _, s := range in.Inspection.Run.InstanceSettings {
		if specHolds(specs[s.Group], s) || in.hasClusterTag(s) {
			continue
		}

		id := lossID{kind: string(s.Kind), group: s.Group, doubt: s.Doubt}
		if s.Kind == cloud.SettingTag && (s.MayBeSecret || tags.differ(s)) {
			id.key = s.Key
		}
		if s.Kind == cloud.SettingTag && tags.areAllDifferent(s) {
			id.doubt = "each instance has its own value, so a program may write it"
		}

		if losses[id] == nil {
			losses[id] = &InstanceLoss{Kind: s.Kind, Group: s.Group, Key: id.key, Doubt: id.doubt}
		}
		losses[id].Settings = append(losses[id].Settings, s)
	}

	for _, l := range losses {
		g, _ := lists.Find(in.Cloud.Groups, func(g cloud.Group) bool { return g.Name == l.Group })
		l.Role, l.GroupSize = g.Role, len(g.Living())
		l.Assignments, l.Obstacle = howToKeep(*l, specs[l.Group], g.Karpenter)
		all = append(all, *l)
	}

	slices.SortFunc(all, func(a, b InstanceLoss) int {
		return cmp.Or(strings.Compare(a.Subject(), b.Subject()), strings.Compare(a.Doubt, b.Doubt))
	})

	return all
}

// hasClusterTag reports whether a setting is a tag that the cluster's spec gives to all instances.
func (in Input) hasClusterTag(s cloud.InstanceSetting) bool {
	if s.Kind != cloud.SettingTag {
		return false
	}

	label := in.Manifest.Spec.Cluster.At("cloudLabels", s.Key)

	return label.IsSet() && label.Text() == s.Value
}

// tagValues counts for a group and the key of a tag how many instances have each value.
type tagValues map[[2]string]map[string]int

func countTagValues(settings []cloud.InstanceSetting) tagValues {
	counts := tagValues{}
	for _, s := range settings {
		if s.Kind != cloud.SettingTag {
			continue
		}

		tag := [2]string{s.Group, s.Key}
		if counts[tag] == nil {
			counts[tag] = map[string]int{}
		}
		counts[tag][s.Value]++
	}

	return counts
}

func (t tagValues) differ(s cloud.InstanceSetting) bool { return len(t[[2]string{s.Group, s.Key}]) > 1 }

// areAllDifferent reports whether several instances have a tag, and none has the value of another.
func (t tagValues) areAllDifferent(s cloud.InstanceSetting) bool {
	for _, instances := range t[[2]string{s.Group, s.Key}] {
		if instances > 1 {
			return false
		}
	}

	return t.differ(s)
}

// checkInstanceSettings warns of the losses that are not reported as changes: those in doubt, and all if there are no previews of kOps in
// which a fix could be tried.
func checkInstanceSettings(in Input, r *Report) {
	isChange := map[string]bool{}
	for _, d := range in.Inspection.Previews.Drift {
		isChange[d.Resource] = true
	}

	for _, l := range in.InstanceLosses() {
		if l.Doubt == "" && isChange[l.Subject()] {
			continue
		}

		f := r.addFinding(instanceSettingMayBeLost, l.Subject(), "%s", l)
		f.Row, f.Next = l.Row(), l.Obstacle
		if l.Obstacle == "" {
			f.Next = "if new nodes need it, put it into the spec: " + in.editGroup(l.Group, kops.SetFlags(l.Assignments)...).String()
		}
	}
}
