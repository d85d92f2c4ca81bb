package kops_test

import (
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/kops"
)

func TestEveryUpdateThatWritesIsProtected(t *testing.T) {
	const (
		flag    = "--lifecycle-overrides="
		keys    = "Keypair=ExistsAndValidates,Secret=ExistsAndValidates"
		others  = ",Disk=ExistsAndWarnIfChanges,Volume=ExistsAndWarnIfChanges"
		volumes = ",EBSVolume=ExistsAndWarnIfChanges" + others
	)

	for name, tt := range map[string]struct{ args, want string }{
		"an update":             {"update cluster --yes", "update cluster " + flag + keys + volumes + " --yes"},
		"other overrides stay":  {"update cluster " + flag + "VPC=Ignore --yes", "update cluster " + flag + "VPC=Ignore," + keys + volumes + " --yes"},
		"Sync lifts nothing":    {"update cluster " + flag + "Keypair=Sync,EBSVolume=Sync --yes", "update cluster " + flag + keys + volumes + " --yes"},
		"an ignored volume":     {"update cluster " + flag + "EBSVolume=Ignore --yes", "update cluster " + flag + "EBSVolume=Ignore," + keys + others + " --yes"},
		"Terraform has volumes": {"update cluster --target=terraform --out=.", "update cluster " + flag + keys + " --target=terraform --out=."},
		"a preview":             {"update cluster " + flag + "VPC=Ignore", "update cluster " + flag + "VPC=Ignore"},
		"no such flag":          {"delete instance i-1 --yes", "delete instance i-1 --yes"},
	} {
		if got := strings.Join(kops.ProtectArgs(strings.Fields(tt.args)), " "); got != tt.want {
			t.Errorf("%s:\n got %s\nwant %s", name, got, tt.want)
		}
	}
}
