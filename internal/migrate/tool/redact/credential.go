package redact

import "regexp"

var (
	// suspectName matches the key of a tag, or the name of a variable, whose value may be a credential.
	suspectName = regexp.MustCompile(`(?i)secret|token|pass|pwd|credential|hook|dsn|(key|auth)$`)
	// suspectValue matches a URL with more than a host, as that of a webhook is, and a word that is long enough to be a key.
	suspectValue = regexp.MustCompile(`(?i)://[^\s/]*[/@?]\S|[a-z0-9]{20}|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)
)

// MayBeCredential reports whether a text that the operator has chosen, such as the value of a tag, may be a credential.
func MayBeCredential(name, value string) bool {
	if value == "" || value == "true" || value == "false" {
		return false
	}
	return suspectName.MatchString(name) || suspectValue.MatchString(value) || HasSecret(value)
}
