//go:build kops

package cli_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cli"
	"github.com/muster-dev/muster/internal/cluster/store"
)

func TestAWSMigrateSaysHowToGetToKops137BeforeItStarts(t *testing.T) {
	const offer = "add --to-kops 1.37"
	for name, tt := range map[string]struct {
		field  string // of the spec
		says   string // in both ways
		direct int
	}{
		"ordinary":      {"", "kOps documents only the way through 1.36", cli.ExitOK},
		"gossip fields": {"gossipConfig: {}", "spec.gossipConfig", cli.ExitRefused},
		"containerd":    {"containerd: {version: 1.7.28, runc: {version: 1.3.0}}", "needs containerd 2.1.0", cli.ExitRefused},
		"metrics":       {"containerd: {configAdditions: {metrics.address: ':1338'}}", "io.containerd.server.v1.metrics", cli.ExitRefused},
	} {
		t.Run(name, func(t *testing.T) {
			d := newSampleDesk(t, "gossip-1.35")
			for file, version := range map[string]string{"kops": "1.37.0", "kops-before": d.seen.Version} {
				d.install(file, `case "$*" in version*) echo `+version+`;; *) echo No changes need to be applied; esac`)
			}
			d.edit(store.Paths(d.name).Config(), `(?m)^spec:$`, "spec:\n  "+tt.field)
			args := []string{"migrate", d.name, "--state", emulatedState, "--dry-run", "--kops-before", filepath.Join(d.bin, "kops-before")}
			says := func(out, text string) bool { return strings.Contains(strings.Join(strings.Fields(out), " "), text) }

			_, out := d.run(args...)
			if !says(out, "PLAN gossip -> None,") || !says(out, tt.says) || says(out, offer) != (tt.direct == cli.ExitOK) {
				t.Errorf("without the flag, want a plan and %q:\n%s", tt.says, out)
			}
			code, out := d.run(append(args, "--to-kops", "1.37")...)
			if says(out, "PLAN gossip -> None with kOps 1.37") != (tt.direct == cli.ExitOK) || tt.direct != cli.ExitOK && code != tt.direct || !says(out, tt.says) || says(out, offer) {
				t.Errorf("with the flag, exit %d, want %d and %q:\n%s", code, tt.direct, tt.says, out)
			}
		})
	}
}

func TestAWSAPlanRunsOnlyWithItsOwnKops(t *testing.T) {
	d := newSampleDesk(t, "gossip-1.35")
	file := filepath.Join(d.bin, "plan.yaml")
	for _, tt := range []struct {
		command string
		code    int
		says    string
	}{
		{"plan cluster --to-kops 1.38", cli.ExitUsage, "want 1.36 or 1.37"},
		{"plan cluster --to-kops 1.37 --to hybrid", cli.ExitUsage, "needs --to none"},
		{"plan cluster --to-kops 1.37 -o PLAN", cli.ExitOK, ""},
		{"reconcile cluster --plan PLAN --to-kops 1.36", cli.ExitUsage, "the plan is for kOps 1.37"},
		{"reconcile cluster --plan PLAN --to-kops 1.37 --kops KOPS", cli.ExitUsage, "but the plan needs kOps 1.37"},
	} {
		args := append(strings.Fields(tt.command), "--name", d.name, "--state", emulatedState)
		for i, arg := range args {
			args[i] = strings.NewReplacer("PLAN", file, "KOPS", filepath.Join(d.bin, cachedKops)).Replace(arg)
		}
		if code, out := d.run(args...); code != tt.code || !strings.Contains(out, tt.says) {
			t.Errorf("%s: exit %d, want %d and %q:\n%s", tt.command, code, tt.code, tt.says, out)
		}
	}
}
