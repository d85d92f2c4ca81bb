package audit

import "time"

// ImpactSummary is the summary on a finding's page: its severity, what it can block, and whether it is left after a migration.
func (r Rule) ImpactSummary() string {
	text := "Severity: " + string(r.Severity) + ". Can block: " + r.CanBlock() + "."
	switch {
	case r.canBeBlocker():
		return text
	case r.ResolvedBy == Unresolved:
		return text + " The migration does not fix it."
	}
	return text + " The migration fixes it."
}

// Awkward returns a report with texts that need escaping.
func Awkward() Report {
	in := healthy()
	old(&in)
	hybrid(&in)
	in.Manifest.ProtokubeRefs = []string{"spec.hooks of group a|b\n<script>"}
	in.Probes.TLSNames = nil
	return Run(in, []Acceptance{{ID: "MU310", Reason: "ports are closed", Until: time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)}})
}

// For the tests of package render, which need this package's fixtures.
var (
	Healthy    = healthy
	AddFinding = (*Report).addFinding
)
