package drift

import (
	"strings"

	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/tool/redact"
)

// hasSecretValue reports whether the value of a tag, or of another entry of a map, may be a credential.
func hasSecretValue(entry preview.Item) bool {
	key, value, _ := strings.Cut(entry.Value, ": ")
	return redact.MayBeCredential(key, value)
}

// describeEntry returns an entry of a map as "KEY: VALUE", without a value that may be a credential.
func describeEntry(entry preview.Item) string {
	if !hasSecretValue(entry) {
		return entry.String()
	}

	key, _, _ := strings.Cut(entry.Value, ": ")
	return key + ": " + notShown
}
