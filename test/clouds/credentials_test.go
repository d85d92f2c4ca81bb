//go:build linux && kops && full

package clouds

import (
	"bytes"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/test/clouds/mock"
)

// The order is that of docs/findings/MU206.md.
func TestAMigrationRotatesCredentialsOnlyIfAsked(t *testing.T) {
	c := createCluster(t, cluster.Hetzner, 1)
	c.setenv("HCLOUD_TOKEN", mock.SecondToken)
	c.wantText(c.muster(invalid, c.migrate()...), "HCLOUD_TOKEN", "--replace-credentials")
	if keys := c.objectsWith(mock.SecondToken); len(keys) > 0 {
		t.Errorf("a refused run has stored the new token in %q", keys)
	}

	c.complete(c.migrate("--replace-credentials"))
	c.wantReplaced(workers + 1)
	if keys := c.objectsWith(mock.HetznerToken); len(keys) > 0 {
		t.Errorf("the old token is still in %q", keys)
	}
	running, _ := c.account.Machines()
	for _, m := range running {
		if strings.Contains(m.UserData, mock.HetznerToken) {
			t.Errorf("%s still has the old token", m.Node)
		}
	}
}

// kOps writes each cloud's credentials into other files, and in other forms.
func TestNewCredentialsDoNotBlockAMigrationThatAsksForThem(t *testing.T) {
	for _, tt := range []struct {
		name  string
		cloud cluster.Cloud
		shell map[string]string
	}{
		{"digitalocean", cluster.DigitalOcean, map[string]string{"DIGITALOCEAN_ACCESS_TOKEN": mock.SecondToken, "S3_SECRET_ACCESS_KEY": "another/secret+"}},
		{"scaleway", cluster.Scaleway, map[string]string{"SCW_ACCESS_KEY": "SCWANOTHER0000000000"}},
		{"openstack", cluster.OpenStack, map[string]string{"OS_USERNAME": "another-user", "OS_PASSWORD": "another-pa$$word's!"}},
		{"openstack-application", cluster.OpenStack, map[string]string{
			"OS_USERNAME": "", "OS_PASSWORD": "", "OS_APPLICATION_CREDENTIAL_ID": "another-id", "OS_APPLICATION_CREDENTIAL_SECRET": "another-secret",
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := createCluster(t, tt.cloud, 1)
			for name, value := range tt.shell {
				c.setenv(name, value)
			}
			output := c.muster(done, append(c.dryRun(), "--replace-credentials", "-v")...)
			c.wantText(oneLine(output), "replace these credentials with this shell's")
			for name, value := range tt.shell {
				if value != "" && strings.Contains(output, value) {
					t.Errorf("the output has the value of %s:\n%s", name, output)
				}
			}
		})
	}
}

func TestAnAdministratorsLoginIsNotCopiedIntoTheCluster(t *testing.T) {
	c := createCluster(t, cluster.OpenStack, 1)
	c.setenv("OS_USERNAME", "admin")
	c.setenv("OS_PASSWORD", "password-of-admin")
	c.wantText(c.muster(invalid, c.migrate()...), "OS_USERNAME", "OS_PASSWORD")
	if keys := c.objectsWith("password-of-admin"); len(keys) > 0 {
		t.Errorf("the password is in %q", keys)
	}
}

func (c *testCluster) objectsWith(text string) (found []string) {
	keys, err := c.account.Store.List(c.Context(), "")
	c.must(err)
	for _, key := range keys {
		o, err := c.account.Store.Get(c.Context(), key)
		c.must(err)
		if bytes.Contains(o.Data, []byte(text)) {
			found = append(found, key)
		}
	}
	return found
}
