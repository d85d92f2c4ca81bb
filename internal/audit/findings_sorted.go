package audit

import "slices"

// Sorted are findings by what the operator has to do about them.
type Sorted struct {
	Blockers []Finding
	// Warnings remain after a migration, or need action before it. The latter come first.
	Warnings []Finding
	// Removed need nothing but the migration.
	Removed []Finding
}

// Sort sorts findings by what the operator has to do about them, and otherwise keeps their order. It leaves out what every migration does.
func Sort(findings []Finding) (s Sorted) {
	var remaining []Finding
	for _, f := range findings {
		switch {
		case f.IsBlocker():
			s.Blockers = append(s.Blockers, f)
		case f.has(partOfMigration):
		case f.needsActionBeforeStart():
			s.Warnings = append(s.Warnings, f)
		case f.ResolvedBy == Unresolved:
			remaining = append(remaining, f)
		default:
			s.Removed = append(s.Removed, f)
		}
	}
	s.Warnings = append(s.Warnings, remaining...)
	return s
}

// Warnings returns the findings that are no blockers, and that the operator should act on before a migration starts.
func (r Report) Warnings() []Finding {
	return slices.DeleteFunc(Sort(r.Findings).Warnings, func(f Finding) bool { return !f.needsActionBeforeStart() })
}

func (f Finding) needsActionBeforeStart() bool {
	if f.Accepted != nil || f.Severity == Info {
		return false
	}
	lacksBackup := f.ID == "MU712" && f.Severity != Low
	return f.has(actBeforeStart) || f.isDecidableJoin() || lacksBackup
}
