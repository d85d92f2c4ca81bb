//go:build kops

package cli_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cluster/store"
)

// wantDryRun checks muster migrate --dry-run, with a previous kOps whose preview prints some text.
func (d *sampleDesk) wantDryRun(baseline string, code int, says string, flags ...string) {
	d.t.Helper()
	d.install("before", `case "$*" in version*) echo `+d.seen.Version+`;; *) printf '`+baseline+`Must specify --yes to apply changes\n'; esac`)
	got, out := d.run(append([]string{"migrate", d.name, "--state", emulatedState, "--dry-run", "--kops-before", filepath.Join(d.bin, "before")}, flags...)...)
	if got != code || !strings.Contains(strings.Join(strings.Fields(out), " "), says) || strings.Contains(out, "Ready.") != (code == cli.ExitOK && !strings.Contains(says, "AccessDenied")) {
		d.t.Errorf("exit code %d, want %d and %q:\n%s", got, code, says, out)
	}
}

func TestAWSMigrateIsReadyOnlyIfItKnowsWhatAnUpdateChanges(t *testing.T) {
	// It is written by hand, in the format of kOps 1.35.1. test/cluster has the real kOps list this edit.
	const detaches = `Will modify resources:\n  IAMRolePolicy/node-policyoverride\n  \tExternalPolicies    \t [arn:aws:iam::123456789012:policy/shop] -> <nil>\n\n`
	d := newSampleDesk(t, "gossip-1.35")
	d.wantDryRun(detaches, cli.ExitRefused, "Muster knows no fix that keeps today's state. An edit of the spec would not prevent the change") // this kOps edits nothing
	d.wantDryRun("", cli.ExitUsage, "has to update the resources of the type LaunchTemplate", "--lifecycle-overrides", "LaunchTemplate=Ignore")

	d.downloadKops(`update*) echo 'Error: dial tcp: i/o timeout'; exit 1;;`)
	d.wantDryRun("", cli.ExitFailed, "i/o timeout")
	d.downloadKops(`update*) echo 'Error: AccessDenied'; exit 1;;`)
	d.wantDryRun("", cli.ExitOK, "AccessDenied; kOps needs the credentials that you use with it")

	d.downloadKops(`*SecurityGroupRule=ExistsAndWarnIfChanges*VPC=Ignore*|*VPC=Ignore*SecurityGroupRule=Exists*) echo No changes need to be applied;; update*) exit 1;;`)
	d.edit(store.Paths(d.name).Group(d.workers().Name), `(?m)^spec:\n`, "spec:\n  securityGroupOverride: sg-1\n")
	d.wantDryRun("", cli.ExitOK, "SecurityGroupRule=ExistsAndWarnIfChanges,VPC=Ignore,Keypair=ExistsAndValidates", "--lifecycle-overrides", "VPC=Ignore", "-v")

	d.useOldImage() // whose fix is an update
	d.wantDryRun(detaches, cli.ExitRefused, "Fix MU750 first")
}
