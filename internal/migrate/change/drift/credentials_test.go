package drift

import (
	"testing"

	"github.com/muster-dev/muster/internal/kops"
)

// test/clouds has the real kOps list such changes.
func TestOnlyTheCredentialsThatTheOperatorReplacesAreHarmless(t *testing.T) {
	const pod = "env:\n- name: HCLOUD_TOKEN\n  value: old\nport: 1"
	token := []kops.CredentialChange{{Variable: "HCLOUD_TOKEN", Old: "old", New: "new"}}
	for _, tt := range []struct {
		asked        []kops.CredentialChange
		today, after string
		effect       Effect
		text         string
	}{
		{token, pod, "env:\n- name: HCLOUD_TOKEN\n  value: new\nport: 1", Harmless, "replace these credentials with this shell's: HCLOUD_TOKEN"},
		{token, "export HCLOUD_TOKEN=old", "export HCLOUD_TOKEN=new", Harmless, "HCLOUD_TOKEN"},
		{[]kops.CredentialChange{{Variable: "HCLOUD_TOKEN", New: "old"}}, "env:\nport: 1", pod, Harmless, "HCLOUD_TOKEN"},
		{[]kops.CredentialChange{{Variable: "OS_PASSWORD", Old: "old"}}, `password="old"`, `password=""`, Harmless, "OS_PASSWORD"},
		{nil, pod, "env:\n- name: HCLOUD_TOKEN\n  value: new\nport: 1", Unclassified, "(not shown)"},
		{token, pod, "env:\n- name: HCLOUD_TOKEN\n  value: renew\nport: 1", Unclassified, "(not shown)"},
		{token, pod, "env:\n- name: HCLOUD_TOKEN\n  value: new\nport: 2", Unclassified, `"port: 1" -> "port: 2"`},
		{token, pod, "env:\n- name: HCLOUD_TOKEN\n  value: new", Removes, `"port: 1"`},
	} {
		c := testCluster(t)
		c.Credentials = tt.asked
		c.wantChange(t, diffed(t, "ManagedFile/file", "Contents", tt.today, tt.after), tt.effect, tt.text, "")
	}
}
