package openstack_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/cloud/openstack"
)

func TestKopsCredentialFileIsReadUnlessTheEnvironmentHasALogin(t *testing.T) {
	path := filepath.Join(t.TempDir(), "config")
	const text = "[Default]\r\nidentity=https://keystone.example:5000/v3\nuser = ann\npassword=\"a=b\"\ndomain_name=Default\ntenant_name=shop\n\n[Swift]\nregion=other\n[Global]\nregion=one\n"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	env := map[string]string{"OPENSTACK_CREDENTIAL_FILE": path}
	getenv := func(name string) string { return env[name] }
	c := openstack.FromEnv("a.k8s.local", getenv)
	if a := c.Auth; a.IdentityEndpoint != "https://keystone.example:5000/v3" || a.Username != "ann" || a.Password != "a=b" || a.Scope.ProjectName != "shop" || a.Scope.DomainName != "Default" || c.Region != "one" {
		t.Errorf("got %+v in region %q", a, c.Region)
	}
	env["OS_AUTH_URL"] = "https://other.example/v3"
	if a := openstack.FromEnv("a.k8s.local", getenv).Auth; a.IdentityEndpoint != env["OS_AUTH_URL"] || a.Password != "" {
		t.Errorf("got %+v; want nothing of the file's login", a)
	}
}
