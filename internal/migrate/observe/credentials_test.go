package observe

import (
	"slices"
	"testing"

	"github.com/muster-dev/muster/internal/kops"
)

func TestCredentialsAreComparedWithThoseOfTheLastUpdate(t *testing.T) {
	const pod = "spec: {containers: [{env: [{name: SCW_ACCESS_KEY, value: key}, {name: SCW_SECRET_KEY, value: secret}, {name: AWS_REGION, value: a}]}]}"
	for name, tt := range map[string]struct {
		shell map[string]string
		want  []kops.CredentialChange
	}{
		"the same":        {map[string]string{"SCW_ACCESS_KEY": "key", "SCW_SECRET_KEY": "secret"}, nil},
		"one differs":     {map[string]string{"SCW_ACCESS_KEY": "key", "SCW_SECRET_KEY": "new"}, []kops.CredentialChange{{Variable: "SCW_SECRET_KEY", Old: "secret", New: "new"}}},
		"one is unset":    {map[string]string{"SCW_SECRET_KEY": "secret"}, []kops.CredentialChange{{Variable: "SCW_ACCESS_KEY", Old: "key"}}},
		"from a profile":  {map[string]string{"SCW_PROFILE": "prod"}, nil},
		"another cloud's": {map[string]string{"SCW_PROFILE": "prod", "HCLOUD_TOKEN": "token"}, []kops.CredentialChange{{Variable: "HCLOUD_TOKEN", New: "token"}}},
	} {
		if got := changedCredentials([]byte(pod), func(name string) string { return tt.shell[name] }); !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}
