package preview

import (
	"regexp"
	"slices"
	"strings"
)

// Effective returns the changes of a preview that an update would really make, and that have an effect of their own. kOps also lists
// differences that it never applies. The paths are below v1.36.2:upup/pkg/fi.
func Effective(resources []Resource) (effective []Resource) {
	for _, r := range resources {
		if r.Action == Modify {
			var fields []Field
			for _, f := range r.Fields {
				if f = r.effectivePart(f); f.differs() {
					fields = append(fields, f)
				}
			}
			if r.Fields = fields; len(fields) == 0 {
				continue
			}
		}
		effective = append(effective, r)
	}
	return effective
}

// effectivePart returns what an update would change of a field.
func (r Resource) effectivePart(f Field) Field {
	switch scalingGroup := r.Type == "AutoscalingGroup"; {
	case scalingGroup && f.Name == "WarmPool":
		// It is set for Terraform, and never read from the cloud (cloudup/awstasks/autoscalinggroup.go:122).
		return Field{}
	case f.Name == "WellKnownServices":
		// It tells kOps's other tasks what an address is for, and some clouds' tasks never read it back (cloudup/hetznertasks/loadbalancer.go).
		return Field{}
	case f.Name == "NeedUpdate", f.Name == "NeedsUpdate":
		// It only labels the servers that are outdated, which a migration replaces anyway (cloudup/hetznertasks/servergroup.go:162).
		return Field{}
	case r.Type == "SecurityGroup" && f.Name == "Description":
		// EC2 cannot change it, and kOps does not try (cloudup/awstasks/securitygroup.go, RenderAWS).
		return Field{}
	case scalingGroup && f.Name == "TargetGroups":
		// Only --prune detaches one (cloudup/awstasks/autoscalinggroup.go:1152).
		kept := slices.DeleteFunc(Items(f.Old), func(item string) bool { return !slices.Contains(Items(f.New), item) })
		f.Old = "[" + strings.Join(kept, ", ") + "]"
	case r.isLeftOpen(f):
		return Field{}
	}
	return f.withoutBookkeeping()
}

// isLeftOpen reports whether a field is a nil pointer in the task, which means that its value stays (changes.go, BuildChanges). Such a
// field is listed only beside another change (dryrun_target.go, buildChangeList). An empty list or map looks the same, and is applied.
func (r Resource) isLeftOpen(f Field) bool {
	// kOps writes these anew with any other change (cloudup/awstasks, RenderAWS of each).
	rewritten := r.Type == "LaunchTemplate" || r.Type == "WarmPool" ||
		strings.HasPrefix(f.Name, "Mixed") || f.Name == "MaxInstanceLifetime" || f.Name == "PermissionsBoundary"
	isCollection := strings.HasPrefix(f.Old, "[") || strings.HasPrefix(f.Old, "{")
	return f.New == Unset && !rewritten && !isCollection && slices.ContainsFunc(r.Fields, func(other Field) bool { return other.New != Unset })
}

// RepairsKopsItself reports whether the change restores a value of the spec that kOps has cleared without listing that. It does so
// whenever it changes anything else of an Auto Scaling group (cloudup/awstasks/autoscalinggroup.go, RenderAWS).
func (f Field) RepairsKopsItself() bool { return f.Name == "MaxInstanceLifetime" && f.Old == "0" }

func (f Field) differs() bool {
	lost, gained := f.Diff()
	return len(lost)+len(gained) > 0
}

// bookkeeping matches the lines of a file that have no effect of their own: the checksums of other files, the metadata of the spec,
// and Muster's annotations in it.
var bookkeeping = regexp.MustCompile(`^[ -]*(NodeupConfigHash|manifestHash|generation|creationTimestamp|muster\.dev/[\w-]+):|^  annotations:$`)

// withoutBookkeeping returns the field without the lines that only follow from other changes.
func (f Field) withoutBookkeeping() Field {
	f.Removed = slices.DeleteFunc(slices.Clone(f.Removed), bookkeeping.MatchString)
	f.Added = slices.DeleteFunc(slices.Clone(f.Added), bookkeeping.MatchString)
	return f
}
