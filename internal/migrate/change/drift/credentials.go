package drift

import (
	"slices"
	"strings"

	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
)

// textEditWithCredentials is [judge.textEdit], but takes the replacement of [Cluster.Credentials] for harmless. Whatever else changes in the
// same text is classified as it would be without that.
func (j judge) textEditWithCredentials(r preview.Resource, f preview.Field) (Effect, string) {
	lost, gained := f.Text.Lines()
	var replaced, lines []string
	for _, credential := range j.Credentials {
		own := slices.DeleteFunc(slices.Concat(lost, gained), func(line string) bool { return !hasCredential(line, credential) })
		if len(own) > 0 {
			replaced = append(replaced, credential.Variable)
			lines = append(lines, own...)
		}
	}

	if len(replaced) == 0 {
		return j.textEdit(r, f)
	}

	f.Text = withoutLines(f.Text, lines)
	effect, text := j.textEdit(r, f)
	if effect != Neutral {
		return effect, text
	}
	return Harmless, "replace these credentials with this shell's: " + strings.Join(replaced, ", ")
}

// hasCredential reports whether a line sets something to the old or the new value of a credential, or names its variable as a pod does.
func hasCredential(line string, c kops.CredentialChange) bool {
	// OpenStack's cloud.config also lists the credentials that are not set (v1.36.2:upup/pkg/fi/cloudup/openstack/cloud.go, MakeCloudConfig).
	setting := strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(c.Variable, "OS_"), "_", "-"))
	if strings.TrimSpace(line) == setting+`=""` {
		return c.Old == "" || c.New == ""
	}
	return endsWithValue(line, c.Old) || endsWithValue(line, c.New) || endsWithValue(line, c.Variable)
}

// endsWithValue reports whether a line of YAML, of a shell script or of an INI file sets something to a value that is not empty.
func endsWithValue(line, value string) bool {
	if value == "" {
		return false
	}

	for _, spelling := range []string{value, `"` + value + `"`, "'" + value + "'"} {
		if strings.HasSuffix(line, ": "+spelling) || strings.HasSuffix(line, "="+spelling) {
			return true
		}
	}
	return false
}
