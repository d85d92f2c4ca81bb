package audit

// Outlook is the summary on a finding's page: its severity, what it can block, and whether it is left after a migration.
func (r Rule) Outlook() string {
	text := "Severity: " + string(r.Severity) + ". Can block: " + r.CanBlock() + "."
	switch {
	case r.canBeBlocker():
		return text
	case r.GoneAfter == Stays:
		return text + " The migration does not fix it."
	}
	return text + " The migration fixes it."
}
