//go:build kops && full

package cluster

import (
	"crypto/ed25519"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/testing/fixture"
	"github.com/muster-dev/muster/test/manual"
)

// A run begins with a plan file, and muster migrate continues it as a pipeline would.
func TestManualMigratesACluster(t *testing.T) {
	r := newReader(t)
	before := instances(r.s.observe().Cloud)

	r.Want(r.Run(0, "muster migrate atlas.k8s.local --dry-run", previousKops), r.s.name)
	r.Run(0, "muster plan cluster --to none -o plan.yaml", withShortSoak)
	r.Run(0, "muster reconcile cluster --plan plan.yaml --kops ./kops-1.36")
	if r.hasRun() {
		t.Fatal("a dry run has started a run")
	}

	run := r.Start("muster reconcile cluster --plan plan.yaml --kops ./kops-1.36 --yes", previousKops, shortWaits)
	run.Await("the run has started", r.hasRun)
	r.Run(0, "muster reconcile pause atlas.k8s.local")
	run.WantExit(3)
	r.wantPaused(true)
	r.Run(0, "muster reconcile resume atlas.k8s.local")
	r.wantPaused(false)

	r.reconcile(3, "muster migrate atlas.k8s.local --yes --download-kops") // the run has both binaries
	r.s.wantReplaced(before, cluster.RoleNode)
	r.Want(r.Run(0, "muster status"), "--step 12")
	r.Run(0, "muster rollback") // only shows the steps
	r.approveControlPlane()
	r.reconcile(3, "muster migrate", withoutQuestions)
	r.s.wantReplaced(before, cluster.RoleControlPlane)
	r.wantWaiting("scrub", true)
	r.MustMuster("approve")
	r.reconcile(0, "muster migrate atlas.k8s.local", withoutQuestions)
	r.s.nothingGossips()

	r.writeReports()
	r.updateOwnManifests()
	r.Run(0, "muster audit cluster atlas.k8s.local --state s3://kops-state --ready-for 1.37")
	r.Run(0, "muster audit cluster atlas.k8s.local --ready-for 1.37 --kops ./kops-1.37")
}

// approveControlPlane approves the step by its number, withdraws the approval, and approves it by its ID.
func (r reader) approveControlPlane() {
	const step = "roll-control-plane"
	r.wantWaiting(step, true)
	r.Run(0, "muster approve atlas.k8s.local --step 12")
	r.wantWaiting(step, false)
	r.Run(0, "muster approve atlas.k8s.local --step 12 --withdraw")
	r.wantWaiting(step, true)
	r.Run(0, "muster approve atlas.k8s.local --step roll-control-plane")
	r.wantWaiting(step, false)
}

func (r reader) writeReports() {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	private, err := ssh.MarshalPrivateKey(key, "")
	if err != nil {
		r.s.Fatal(err)
	}
	public, err := ssh.NewPublicKey(key.Public())
	if err != nil {
		r.s.Fatal(err)
	}
	r.Write(".ssh/id_ed25519", string(pem.EncodeToMemory(private)))
	r.Write("id_ed25519.pub", string(ssh.MarshalAuthorizedKey(public)))
	r.Run(0, "muster report cluster atlas.k8s.local -o atlas.html --sign-key ~/.ssh/id_ed25519")
	r.Want(r.Read("atlas.html"), "<html", r.s.name)
	r.Run(0, "muster report verify atlas.html --key id_ed25519.pub")
}

// updateOwnManifests patches a copy of the spec from before the migration.
func (r reader) updateOwnManifests() {
	spec, groups, _ := strings.Cut(fixture.Sample(r.s, "gossip-1.35").Manifest(), "---\n")
	r.Write("cluster.yaml", spec)
	r.Write("groups.yaml", groups)
	r.Run(3, "muster reconcile spec-changes atlas.k8s.local -f cluster.yaml -f groups.yaml > spec.patch")
	if out, err := exec.Command(fixture.Command(r.s, "git", "git"), "-C", r.Dir, "apply", "spec.patch").CombinedOutput(); err != nil {
		r.s.Errorf("git apply: %v\n%s", err, out)
	}
	r.Want(r.Read("cluster.yaml"), "type: None")
	r.Run(0, "muster reconcile spec-changes atlas.k8s.local -f cluster.yaml -f groups.yaml > spec.patch")
}

// The troubleshooting page and the reference, with a kops that fails and a muster that is killed.
func TestManualRecoversFromAStoppedRun(t *testing.T) {
	r := newReader(t)
	t.Setenv("UPDATE_FAILS", "yes")
	r.reconcile(1, "muster migrate", withoutQuestions, previousKops, shortWaits)
	r.wantWaiting("update-workers", false)
	r.Want(r.Run(0, "muster status atlas.k8s.local"), r.s.name)
	r.Want(r.Run(0, "muster journal"), "update-workers")
	r.Want(r.Run(0, "muster report cluster"), r.s.name)
	r.Want(r.Run(0, "muster reconcile cluster --shadow"), "update-workers")
	r.Want(r.Run(0, "muster status atlas.k8s.local"), "muster migrate "+r.s.name)
	r.Run(0, "muster rollback atlas.k8s.local")
	r.wantWaiting("update-workers", false) // those were dry runs

	r.reconcile(1, "muster rollback atlas.k8s.local --to 4 --yes")
	t.Setenv("UPDATE_FAILS", "")
	r.reconcile(0, "muster rollback --yes")
	if st := r.status(); st.Reached != 4 || r.usesNone() {
		t.Errorf("%d steps remain after a rollback to step 4; the spec has None: %v", st.Reached, r.usesNone())
	}
	r.s.wantTemporaryPolicy(true)
	r.reconcile(0, "muster rollback atlas.k8s.local --yes")
	r.s.wantTemporaryPolicy(false)

	r.crashInACustomCheck()
	r.Run(5, "muster migrate", withoutQuestions)
	r.Run(0, "muster reconcile unlock --force")
	r.Run(0, "muster reconcile limit atlas.k8s.local --max-away 10%")
	if got := r.status().Control.MaxAway.Value; got != "10%" {
		t.Errorf("the run's limit is %q, want 10%%", got)
	}
	r.Run(0, "muster reconcile limit atlas.k8s.local --soak 0")
	if got := r.status().Control.Soak; got == nil || got.Seconds != 0 {
		t.Errorf("the run's soak is %+v, want none", got)
	}

	r.reconcile(0, "muster reconcile abort atlas.k8s.local --yes")
	r.s.wantTemporaryPolicy(false)
	if st := r.status(); st.Over != "aborted" || !r.usesNone() {
		t.Errorf("the run is %q after an abort; the spec still has None: %v", st.Over, r.usesNone())
	}
	r.reconcile(0, "muster rollback --kops-before ./kops-1.35 --yes")
	if r.usesNone() {
		t.Error("the spec has None after the rollback")
	}
}

// crashInACustomCheck starts a run with custom checks, and kills it in the first query after step set-none.
func (r reader) crashInACustomCheck() {
	var reached atomic.Bool
	prometheus := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, query *http.Request) {
		if query.FormValue("query") != "sum(rate(errors[1m]))" {
			r.s.Errorf("Prometheus got the query %q", query.Form)
		}
		if r.usesNone() {
			reached.Store(true)
			<-query.Context().Done()
		}
		io.WriteString(w, `{"status": "success", "data": {"resultType": "vector", "result": [{"metric": {}, "value": [0, "0.1"]}]}}`)
	}))
	r.s.Cleanup(prometheus.Close)
	r.Write("check-shop.sh", "#!/bin/sh\necho yes >checked\n")

	newRun := regexp.MustCompile(`--run \w+`).FindString(r.Run(0, "muster migrate atlas.k8s.local --dry-run", previousKops)) // after the rollback
	run := r.Start("muster migrate atlas.k8s.local --gate-exec 'shop=./check-shop.sh' --gate-prometheus 'errors=http://prom:9090|sum(rate(errors[1m]))|< 0.5'",
		manual.Replace("http://prom:9090", prometheus.URL), manual.Append(newRun), withoutQuestions, previousKops, shortWaits)
	run.Await("the spec has None", reached.Load)
	run.Kill()
	r.Want(r.Read("checked"), "yes")
}
