//go:build binaries

package lab

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/rehearse/evidence"
	"github.com/muster-dev/muster/internal/testing/awstest"
)

// A cluster observed in its state store and cloud is rehearsed with the plan that is found for it, or refused without one.
func TestLabAnObservedClusterIsRehearsedOrRefused(t *testing.T) {
	bin(t)
	url := awstest.Start(t)
	for sample, want := range map[string]struct {
		exit    int
		refused string
		from    string
		mesh    string
	}{
		"gossip-1.35": {from: "gossip", mesh: "both"},
		"hybrid-1.36": {from: "hybrid", mesh: "both"},
		// None of its workers ever joined; the plan's update fixes that, and until then they have no path.
		"hybrid-1.36-empty-endpoints": {exit: 1, from: "hybrid", mesh: "both"},
		"none-1.36":                   {from: "none"},
		"gossip-1.35-no-lb":           {exit: 4, refused: "no plan: the cluster has no load balancer"},
	} {
		t.Run(sample, func(t *testing.T) {
			name := awstest.LoadSample(t, url, sample).Name
			code, stdout, stderr := muster(t, "rehearse", "cluster", name, "--state", "s3://kops-state", "--no-probes", "-o", "json")
			var r evidence.Result
			if err := json.Unmarshal([]byte(stdout), &r); err != nil {
				t.Fatalf("exit %d, no JSON: %v\n%s", code, err, stderr)
			}
			needConclusive(t, r.Rehearsals...)
			if code != want.exit || len(r.Rehearsals) != 1 {
				t.Fatalf("exit %d, %d rehearsals; want %d, 1\n%s\n%s", code, len(r.Rehearsals), want.exit, details(r), stderr)
			}
			one := r.Rehearsals[0]
			if !strings.HasPrefix(one.Refused, want.refused) || (want.refused == "") != (one.Refused == "") {
				t.Errorf("refused %q, want %q", one.Refused, want.refused)
			}
			if want.exit == 1 && (r.Lost != 3 || !slices.Equal(failedRules(r), []string{"steady", "joins"}) || !strings.Contains(details(r), "could not reach the API until step ")) {
				t.Errorf("%d lost; want 3 until they are replaced, the audit's word, and nothing else\n%s", r.Lost, details(r))
			}
			compareVerdicts(t, one, "cluster", name, "--state", "s3://kops-state")
			if want.exit == 0 && (r.Lost != 0 || r.Gossip != 0 || one.From != want.from || one.Mesh != want.mesh) {
				t.Errorf("%d lost, %d gossip, from %q, overlay %q; want 0, 0, %q, %q\n%s", r.Lost, r.Gossip, one.From, one.Mesh, want.from, want.mesh, details(r))
			}
		})
	}
}

// An outdated plan is refused, with what has changed.
func TestLabAPlanOfAnotherMomentIsNotRehearsed(t *testing.T) {
	bin(t)
	url := awstest.Start(t)
	const before = "hybrid-1.36"
	name := awstest.LoadSample(t, url, before).Name
	file := filepath.Join(t.TempDir(), "plan.yaml")
	if code, _, stderr := muster(t, "plan", "cluster", name, "--state", "s3://kops-state", "-o", file); code != 0 {
		t.Fatalf("plan: exit %d\n%s", code, stderr)
	}
	awstest.LoadSample(t, url, "hybrid-1.36-empty-endpoints") // the same cluster at another moment
	code, _, stderr := muster(t, "rehearse", "cluster", name, "--state", "s3://kops-state", "--no-probes", "--plan", file)
	if code != 2 || !strings.Contains(stderr, "has changed since the plan was created") || !strings.Contains(stderr, "boot path") {
		t.Errorf("exit %d, want 2 and what differs\n%s", code, stderr)
	}
}
