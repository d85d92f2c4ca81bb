//go:build binaries && full

package lab

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// The rules predict each of these: a fault that a cluster survives passes, any other fails and names the rule.
func TestLabFaults(t *testing.T) {
	for _, tt := range []struct {
		spec, fault string
		extra       []string
		breaks      string // the rule; "" means that it passes
	}{
		{spec: "three", fault: "control-plane-killed"},
		{spec: "three", fault: "control-plane-address"},
		{spec: "three", fault: "load-balancer-gone"},
		{spec: "three", fault: "worker-rebooted"},
		{spec: "three", fault: "overlay-partition"},
		{spec: "legacy", fault: "control-plane-killed"},
		{spec: "legacy", fault: "control-plane-address"},
		{spec: "legacy", fault: "overlay-partition"},
		{spec: "legacy", fault: "worker-rebooted", extra: []string{"--overlay", "weave"}},
		{spec: "legacy", fault: "overlay-partition", extra: []string{"--overlay", "kops-memberlist"}},
		{spec: "three", fault: "control-plane-killed", extra: []string{"--via", "kops"}},
		{spec: "three", fault: "load-balancer-gone", extra: []string{"--via", "kops"}, breaks: "steady"},
		{spec: "one", fault: "load-balancer-gone"},
		{spec: "one", fault: "control-plane-killed", breaks: "steady"},
		{spec: "bare", fault: "control-plane-address", extra: []string{"--endpoints", "list"}, breaks: "steady"},
	} {
		t.Run(strings.Join(append([]string{tt.spec, tt.fault}, tt.extra...), " "), func(t *testing.T) {
			args := append([]string{"-f", "testdata/" + tt.spec + ".yaml", "--via", "lab", "--fault", tt.fault}, tt.extra...)
			r, code := rehearse(t, args...)
			if len(r.Rehearsals) != 1 || r.Rehearsals[0].Fault == nil || r.Rehearsals[0].Fault.During == "" {
				t.Fatalf("the fault did not strike\n%s", details(r))
			}
			names := failedRules(r)
			switch {
			case tt.breaks == "" && (code != 0 || len(names) > 0):
				t.Errorf("exit %d, broken rules %q; the cluster can survive this\n%s", code, names, details(r))
			case tt.breaks != "" && (code != 1 || !slices.Contains(names, tt.breaks)):
				t.Errorf("exit %d, broken rules %q; want 1 and %q\n%s", code, names, tt.breaks, details(r))
			}
		})
	}
}

func TestLabEverySampleIsRehearsedOrRefused(t *testing.T) {
	bin(t)
	samples := fixture.SampleManifests(t)
	// As a shell would expand the pattern.
	r, code := rehearse(t, append([]string{"-f"}, samples...)...)
	if code != 4 || len(r.Rehearsals) != len(samples) {
		t.Fatalf("exit %d, %d of %d rehearsed or refused; want 4, since one cannot go\n%s", code, len(r.Rehearsals), len(samples), details(r))
	}
	for _, one := range r.Rehearsals {
		cannot := strings.Contains(one.File, "no-lb")
		if cannot != (one.Refused != "") {
			t.Errorf("%s: refused %q; want a reason only without a load balancer", one.File, one.Refused)
		}
		compareVerdicts(t, one, "-f", one.File)
		if !cannot && one.Verdict != journal.Pass {
			t.Errorf("%s: %s", one.File, one.Verdict)
		}
	}
}

// The plan with bridges replaces each worker once, the one without twice. Both are plans for kOps, and neither loses a node in
// the lab.
func TestLabWithOrWithoutTemporaryRecordsNobodyIsLost(t *testing.T) {
	bin(t)
	const spec = "testdata/legacy.yaml"
	for name, tt := range map[string]struct {
		args  []string
		times string
	}{
		"with bridges":    {times: "each worker replaced once"},
		"without bridges": {args: []string{"--no-bridge"}, times: "each worker replaced twice"},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "plan.yaml")
			code, stdout, stderr := muster(t, append([]string{"plan", "-f", spec, "-o", file}, tt.args...)...)
			if code != 0 || !strings.Contains(stdout, tt.times) {
				t.Fatalf("plan: exit %d, want 0 and %q\n%s%s", code, tt.times, stdout, stderr)
			}
			r, code := rehearse(t, "-f", spec, "--plan", file)
			if code != 0 || r.Verdict != journal.Pass || r.Lost != 0 || r.Gossip != 0 {
				t.Errorf("exit %d, verdict %s, %d lost, %d gossip; want 0, pass, 0, 0\n%s", code, r.Verdict, r.Lost, r.Gossip, details(r))
			}
		})
	}
}
