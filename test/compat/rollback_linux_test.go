package compat

import (
	"context"
	"encoding/json"
	"net/netip"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/open"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/preview"
	"github.com/muster-dev/muster/internal/migrate/executor/check/endpointcheck"
	"github.com/muster-dev/muster/internal/migrate/executor/step"
	"github.com/muster-dev/muster/internal/migrate/executor/step/loadbalancer"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/shell"
	"github.com/muster-dev/muster/internal/trial"
)

const (
	rolledBackRun = migrateStore + "/atlas.k8s.local/backups/muster/runs/92c64b478f1d"

	// The folders of that run's later moments.
	atApproval    = "run-migrate/approval"
	afterRollback = "run-migrate/rolled-back"
)

var (
	rolledBackStores   = []string{migrateStore, atApproval + "/store", afterRollback + "/store"}
	rolledBackRunFiles = slices.Concat(rolledBackStores, []string{
		"exit-codes.txt", "run-migrate/status.*", "run-migrate/*/status.*", "run-migrate/spec-changes.txt",
		afterRollback + "/spec-changes.txt", afterRollback + "/report.json",
	})
	stopFiles  = slices.Concat(rolledBackStores, []string{"excerpts/ended-denied.json"})
	trialFiles = slices.Concat(rolledBackStores, []string{"exit-codes.txt", "trial/trial.yaml"})
)

// checkRolledBackRun follows one run through three moments: interrupted with a detached worker, waiting for approval, and rolled back.
func checkRolledBackRun(w *workdir) {
	w.useStore(migrateStore)
	f := w.readPlan(rolledBackRun)
	for done := range len(f.Steps) {
		w.must(f.Resumable(w.Context(), "plan.json", shell.Target{Name: f.Problem.Cluster}, done))
	}

	w.keepsMoments(rolledBackRun, "run-migrate")
	w.contains(w.runAsReleased("muster status", "run-migrate"), "i-c06799a96d2397284") // the detached worker
	w.keepsLines("run-migrate/spec-changes.txt", w.runAsReleased("muster reconcile spec-changes", "run-migrate"))

	w.advanceStore(atApproval)
	w.keepsValues(atApproval+"/status.json", w.runAsReleased("muster status -o json", atApproval))
	w.keepsJournal(rolledBackRun)

	w.keepsMoments(rolledBackRun, afterRollback)
	w.contains(w.runAsReleased("muster status", afterRollback), path.Base(rolledBackRun))
	w.keepsLines(afterRollback+"/spec-changes.txt", w.runAsReleased("muster reconcile spec-changes", afterRollback))
	w.keepsValues(afterRollback+"/report.json", w.runAsReleased("muster report cluster -o json", afterRollback))
}

// runAsReleased runs a command of exit-codes.txt, which must exit as it did then. It returns the standard output.
func (w *workdir) runAsReleased(command, comment string) string {
	w.Helper()
	return w.run(w.releasedCode(command, comment), command).stdout
}

func (w *workdir) readPlan(run string) plan.File {
	w.Helper()
	f, err := plan.Read(w.Context(), "plan.json", []byte(w.read(run+"/plan.json")), "atlas.k8s.local")
	w.must(err)
	return f
}

func (w *workdir) openStore() store.Store {
	w.Helper()
	st, err := open.Store(w.Context(), "file://"+w.path(migrateStore), open.Config{Getenv: os.Getenv})
	w.must(err)
	return st
}

// checkStops cuts the journal short. The cause of a stop and the state of the cluster must follow from the entries that are left.
func checkStops(w *workdir) {
	w.advanceStore(atApproval)
	w.advanceStore(afterRollback)
	f := w.readPlan(rolledBackRun)
	var entries []journal.Entry
	for _, file := range w.glob(rolledBackRun + "/journal/*") {
		entries = append(entries, decode[journal.Entry](w, w.read(file)))
	}

	denied := decode[journal.Entry](w, w.read("excerpts/ended-denied.json"))
	for _, test := range []struct {
		name           string
		entries        []journal.Entry
		cause, cluster string
		urgent         bool
	}{
		{"killed before an update has changed anything", entries[:51], "unknown", "stable", false}, // urgent without recordsStates
		{"killed during an update", entries[:52], "unknown", "update-incomplete", true},
		{"killed after an update", entries[:53], "unknown", "stable", false},
		{"killed during an update of the rollback", entries[:153], "unknown", "update-incomplete", true},
		{"killed in the step unexpose", entries[:182], "unknown", "stable", false},
		{"killed during the last update", entries[:186], "unknown", "update-incomplete", true},
		{"stopped by a denied request", append(slices.Clone(entries[:denied.Seq-1]), denied), "denied", "stable", false},
	} {
		last := test.entries[len(test.entries)-1]
		got := runstate.Record{Plan: f, Entries: test.entries}.Stop(nil, last.Time)
		if string(got.Cause) != test.cause || string(got.Cluster) != test.cluster || got.Urgent != test.urgent {
			w.Errorf("%s: got cause %q, cluster %q, urgent %v; want %q, %q, %v",
				test.name, got.Cause, string(got.Cluster), got.Urgent, test.cause, test.cluster, test.urgent)
		}
	}
}

// A run that is resumed has the kOps binaries that the release has remembered.
func checkRememberedKops(w *workdir) {
	w.useStore(migrateStore)
	for _, name := range []string{"kops-new", "kops-old"} { // a binary that is gone is not remembered
		w.write(name, "#!/bin/sh\n")
		w.must(os.Chmod(w.path(name), 0o755))
	}
	w.edit(w.glob("cache/muster/flags/*")[0], "/srv/op/.cache/muster/kops/kops-1.36.2", w.path("kops-new"), "/srv/op/bin/kops", w.path("kops-old"))

	w.contains(w.rememberedFlags(), "--kops "+w.path("kops-new"), "--kops-before "+w.path("kops-old"))
}

// A resumed run reads all of agreed.json. It accepts the change that the operator has allowed, and no other value of the same field.
func checkAgreement(w *workdir) {
	const stored = rolledBackRun + "/agreed.json"
	f, st := w.readPlan(rolledBackRun), w.openStore()
	read := func(file string) runner.Agreement {
		w.write(stored, w.read(file))
		agreement, err := runner.ReadAgreement(w.Context(), st, f)
		w.must(err)
		w.keepsValuesIn(file, agreement)
		return agreement
	}

	read(stored)
	var accepted []audit.Acceptance
	for _, finding := range read("excerpts/agreed.json").Accepted {
		accepted = append(accepted, finding.Acceptance)
	}

	for mtu, want := range map[string]bool{"1410": true, "1400": false} {
		change := w.undoCiliumMTU(mtu)
		found := audit.Drift{Resource: change.Resource.Address(), Values: change.Checksum()}
		got := found.IsAccepted(accepted, time.Now())
		if got != want {
			w.Errorf("%s: accepted is %v, want %v", change, got, want)
		}
	}
}

// undoCiliumMTU returns the change that today's Muster finds if somebody has added an MTU to Cilium's ConfigMap, and an update
// replaces the manifest.
func (w *workdir) undoCiliumMTU(mtu string) drift.Change {
	w.Helper()
	const configMap = `{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"namespace": "kube-system", "name": "cilium-config"}, "data": {"debug": "false"}}`
	original, edited := decode[addondiff.Object](w, configMap), decode[addondiff.Object](w, configMap)
	edited["data"].(map[string]any)["mtu"] = mtu
	edited["metadata"].(map[string]any)["managedFields"] = decode[any](w, `[{"manager": "kubectl-edit", "operation": "Update", "fieldsV1": {"f:data": {"f:mtu": {}}}}]`)
	cilium := addondiff.Addon{
		Name:    "cilium",
		Objects: []addondiff.Object{original},
		Live:    map[addondiff.ID]addondiff.Object{edited.ID(): edited},
	}

	manifest := preview.Resource{
		Action: preview.Modify, Type: "ManagedFile", Name: "atlas.k8s.local-addons-cilium",
		Fields: []preview.Field{{Name: "Contents", Text: &preview.Text{Today: configMap}}},
	}
	atlas := drift.Cluster{Name: "atlas.k8s.local", Addons: []addondiff.Addon{cilium}}
	for _, change := range atlas.Changes(preview.Result{Resources: []preview.Resource{manifest}}) {
		if change.AddonEdit != nil {
			return change
		}
	}

	w.Fatal("found no edit of the ConfigMap")
	return drift.Change{}
}

// A fakeCloud has the release's NLB and no instances. It records what a rollback asks it to restore.
type fakeCloud struct {
	cloud.Provider
	step.Infrastructure
	restored cloud.APIAccess
}

func (*fakeCloud) Observe(context.Context) (*cloud.Observation, error) {
	nlb := cloud.LoadBalancer{Name: "api", Class: "network", Addresses: []netip.Addr{netip.MustParseAddr("172.20.0.250")}}
	return &cloud.Observation{Cloud: "aws", LoadBalancers: []cloud.LoadBalancer{nlb}}, nil
}

func (c *fakeCloud) Unexpose(_ context.Context, _ cloud.Exposure, before cloud.APIAccess) error {
	c.restored = before
	return nil
}

// A resumed run trusts the addresses in proof.json, and its rollback restores the settings and rules in balancer.json.
func checkBalancerRecords(w *workdir) {
	f, fake := w.readPlan(rolledBackRun), &fakeCloud{}
	config := step.Config{Problem: f.Problem, Store: w.openStore(), Run: path.Base(rolledBackRun), Provider: fake, Infrastructure: fake}
	for _, s := range f.Steps {
		config.Steps = append(config.Steps, s.ID)
	}
	env := step.NewEnv(config)
	snapshot, err := env.Observe(w.Context())
	w.must(err)

	verified, err := endpointcheck.New(env, nil).IsVerified(w.Context(), snapshot)
	w.must(err)
	if !verified {
		w.Error("the address in proof.json does not count as verified")
	}

	actions, err := loadbalancer.Steps(env)[plan.StepUnexpose].Actions(w.Context(), snapshot, plan.Planned{})
	w.must(err)
	for _, action := range actions {
		w.must(action.Do(w.Context(), func(string) {}))
	}
	w.keepsValuesIn(rolledBackRun+"/balancer.json", map[string]any{"before": map[string]any{"expose": fake.restored}})
}

var trialName = regexp.MustCompile(`trial-\w+\.k8s\.local`)

// A trial's manifest keeps its fields. The copy keeps its name, by which Muster notices a copy that nobody has deleted.
func checkTrial(w *workdir) {
	const file, releasedStore = "trial/trial.yaml", "s3://kops-state"
	releasedName := trialName.FindString(w.read(file))
	w.useStore(migrateStore)
	w.runAsReleased("muster trial", "during the run")

	w.advanceStore(atApproval)
	w.advanceStore(afterRollback)
	manifest := w.runAsReleased("muster trial", "after the rollback")
	manifest = strings.ReplaceAll(manifest, "file://"+w.path(migrateStore), releasedStore)
	// The copy's range was corrected: it was the original's, so the two VPCs could not be peered. CHANGELOG.md says so.
	manifest = strings.NewReplacer("172.21.0.0/16", "172.20.0.0/16", "172.21.0.0/22", "172.20.0.0/16").Replace(manifest)
	w.keepsLines(file, trialName.ReplaceAllString(manifest, releasedName)) // the name depends on the state store's URL

	original, err := store.Read(w.Context(), w.openStore(), "atlas.k8s.local")
	w.must(err)
	copied, err := trial.New(trial.Config{Original: original, State: releasedStore, GossipSecret: "unused"})
	w.must(err)
	if copied.Name != releasedName {
		w.Errorf("the copy in %s is named %s, want %s", releasedStore, copied.Name, releasedName)
	}
}

// keepsValuesIn is keepsValues for what today's Muster has decoded from a released file.
func (w *workdir) keepsValuesIn(file string, decoded any) {
	w.Helper()
	today, err := json.Marshal(decoded)
	w.must(err)
	w.keepsValues(file, string(today))
}
