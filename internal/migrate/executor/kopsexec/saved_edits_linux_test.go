package kopsexec_test

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/engine/reconcile"
	"github.com/muster-dev/muster/internal/migrate/plan"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
	"github.com/muster-dev/muster/internal/migrate/record/runstate"
	"github.com/muster-dev/muster/internal/migrate/runner"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
)

// test/cluster has the real kOps undo such an edit. The preview is written by hand, in the format of kOps 1.36.2.
const (
	settingsAddress  = "ConfigMap/kube-system/settings"
	settingsManifest = "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: settings\n  namespace: kube-system\ndata:\n  token: default\n  release: old"
	changesSettings  = "Will modify resources:\n  AddonManifest/lyra.k8s.local-addons-settings\n  \tContents            \n" +
		"  \t                    \t+   release: new\n  \t                    \t-   release: old\n\n" +
		"  BootstrapChannel/lyra.k8s.local-addons-bootstrap\n  \tContents            \n" +
		"  \t                    \t+     manifestHash: 01\n  \t                    \t-     manifestHash: 00\n\n"
)

// A settingsAddon has one ConfigMap, which kOps 1.36 applies again. It stands in front of the cluster's API.
type settingsAddon struct {
	*command
	api http.RoundTripper

	mu        sync.Mutex // guards the fields below
	token     string
	isApplied bool
}

var settingsHash = fmt.Sprintf("%x", sha256.Sum256([]byte(settingsManifest)))

func withSettingsAddon(c *command) *settingsAddon {
	a := &settingsAddon{command: c, api: c.backends.API, token: "default"}
	paths := store.Paths(c.name)
	c.write(paths.Addons()+"/settings.yaml", []byte(settingsManifest))
	c.write(paths.BootstrapChannel(), fmt.Appendf(c.read(paths.BootstrapChannel()), "  - name: settings\n    manifest: settings.yaml\n    manifestHash: %s\n", settingsHash))

	openKops, previewing := c.backends.Kops, c.find
	if terraform, isViaTerraform := c.progress.(*applier); isViaTerraform {
		previewing = terraform.kops // the one that generates files makes no previews
		c.progress = addonApplier{terraform, a}
	}

	c.backends.API = a
	c.backends.Kops = func(ctx context.Context, version, state string) (*kopsbin.Kops, kops.Release, error) {
		k, release, err := openKops(ctx, version, state)
		if err == nil && release == kops.MigrationRelease {
			k.Start = a.before(k.Start, previewing(version).Start)
		}
		return k, release, err
	}
	return a
}

type startFunc = func(ctx context.Context, args []string, out io.Writer) error

// before lists the add-on in each preview of a kOps, and applies it in its first update.
func (a *settingsAddon) before(start, preview startFunc) startFunc {
	return func(ctx context.Context, args []string, out io.Writer) error {
		_, isApplied := a.state()
		switch {
		case args[0] != "update", slices.Contains(args, "--target=terraform"), isApplied:
		case slices.Contains(args, "--yes"):
			a.apply()
		default:
			_, _ = io.WriteString(out, changesSettings) // a failure shows in the fake's own output
			return preview(ctx, args, out)
		}
		return start(ctx, args, out)
	}
}

func (a *settingsAddon) state() (token string, isApplied bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.token, a.isApplied
}

func (a *settingsAddon) edit(token string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.token = token
}

func (a *settingsAddon) apply() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.token, a.isApplied = "default", true
}

func (a *settingsAddon) RoundTrip(r *http.Request) (*http.Response, error) {
	token, _ := a.state()
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")

	switch r.Method + " " + r.URL.Path {
	case "GET /api/v1":
		fmt.Fprint(w, `{"groupVersion": "v1", "resources": [{"name": "configmaps", "kind": "ConfigMap", "namespaced": true},
			{"name": "serviceaccounts", "kind": "ServiceAccount", "namespaced": true},
			{"name": "pods", "kind": "Pod", "namespaced": true}, {"name": "pods/eviction", "kind": "Eviction", "group": "policy", "version": "v1"}]}`)
	case "GET /api/v1/namespaces/kube-system/configmaps/settings":
		fmt.Fprintf(w, `{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "settings", "namespace": "kube-system"},
			"data": {"token": %q, "release": "old"}}`, token)
	case "GET /api/v1/namespaces/kube-system":
		return a.namespaceWithRecord(r, w)
	default:
		return a.api.RoundTrip(r)
	}
	return w.Result(), nil
}

// namespaceWithRecord adds the annotation by which kOps knows that it has applied the add-on.
func (a *settingsAddon) namespaceWithRecord(r *http.Request, w *httptest.ResponseRecorder) (*http.Response, error) {
	response, err := a.api.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()

	var namespace addondiff.Object
	if err := json.NewDecoder(response.Body).Decode(&namespace); err != nil {
		return nil, err
	}
	metadata, _ := namespace["metadata"].(map[string]any)
	annotations, _ := metadata["annotations"].(map[string]any)
	annotations["addons.k8s.io/settings"] = `{"manifestHash": "` + settingsHash + `"}`

	err = json.NewEncoder(w).Encode(namespace)
	return w.Result(), err
}

// An addonApplier applies the add-on when a run has Terraform apply the add-ons, or asks the operator to.
type addonApplier struct {
	*applier
	addon *settingsAddon
}

func (p addonApplier) Output(line string) {
	isCue := slices.ContainsFunc(p.cues, func(cue string) bool { return strings.Contains(line, cue) })
	if isCue && p.step == plan.StepRemoveDNSController {
		p.addon.apply()
	}
	p.applier.Output(line)
}

// wantSaved checks that the run has a copy for each of some values, and that the journal has none of them.
func (a *settingsAddon) wantSaved(tokens ...string) {
	a.t.Helper()
	run, err := runstate.Current(a.t.Context(), a.store, a.name)
	if err != nil {
		a.t.Fatal(err)
	}
	saved := runner.ReadSavedEdits(a.t.Context(), a.store, run)
	if len(saved) != 1 || len(saved[0].Copies) != len(tokens) {
		a.t.Fatalf("the run has saved %v, want the values %q\n%s", saved, tokens, a.trace)
	}

	entries, _ := json.Marshal(run.Entries)
	for i, token := range tokens {
		if data := fmt.Sprint(saved[0].Copies[i].Object["data"]); !strings.Contains(data, token) || strings.Contains(string(entries)+a.trace.String(), token) {
			a.t.Errorf("copy %d has %s, want %s there and nowhere else", i+1, data, token)
		}
	}
	if lines := runstate.AccountOf(run.Entries).Lines(0); !slices.Equal(lines, []string{"Given up: data.token of " + settingsAddress + "."}) {
		a.t.Errorf("the account is %q", lines)
	}
}

func acceptAllChanges() []audit.Acceptance {
	return []audit.Acceptance{{ID: "MU750", Reason: "it is saved", Until: time.Now().AddDate(1, 0, 0)}}
}

// The operator accepts the loss of an edit, and changes its value again once the run has begun.
func TestEachExecutorSavesAnEditBeforeItIsUndone(t *testing.T) {
	for name, newCommand := range map[string]func(*testing.T) *command{
		"kOps": commandViaKops, "Terraform": commandViaTerraform, "printed commands": commandViaPrintedCommands,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := withSettingsAddon(newCommand(t))
				a.edit("hunter2")
				a.accepted = acceptAllChanges()
				if a.file.Problem.Via == plan.Kops { // which would stop for the new value
					a.options.Allow = []string{settingsAddress}
				}
				a.progress = editsInFirstStep{a.progress, func() { a.edit("hunter3") }}

				result := a.until(journal.Forward, "")
				if token, _ := a.state(); token != "default" || !result.Account.HasEditsToRestore() {
					t.Errorf("the add-on has %s, and the account is %+v", token, result.Account)
				}
				a.wantSaved("hunter2", "hunter3")
			})
		})
	}
}

type editsInFirstStep struct {
	reconcile.Progress
	edit func()
}

func (p editsInFirstStep) Step(s plan.Planned) {
	if s.Number == 1 {
		p.edit()
	}
	p.Progress.Step(s)
}

// A storeWithoutSecrets denies writing below a folder named secrets.
type storeWithoutSecrets struct{ store.Store }

func (s storeWithoutSecrets) Put(ctx context.Context, key string, data []byte, old store.Version) (store.Version, error) {
	if strings.Contains(key, "/secrets/") {
		return "", &store.Error{Where: key, What: "access denied", Next: "allow it", Err: store.ErrDenied}
	}
	return s.Store.Put(ctx, key, data, old)
}

func TestAnEditThatCannotBeSavedIsNotUndone(t *testing.T) {
	for _, isFromBeforeTheRun := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			a := withSettingsAddon(commandViaKops(t))
			a.accepted, a.options.Allow = acceptAllChanges(), []string{settingsAddress}
			a.progress = editsInFirstStep{a.progress, func() { a.edit("hunter2") }}
			if isFromBeforeTheRun {
				a.edit("hunter2")
			}

			allowing, denying := a.setup, *a.setup
			denying.store = storeWithoutSecrets{a.store}
			a.setup = &denying
			result, _ := a.once(journal.Forward, false)
			if _, isApplied := a.state(); isApplied || result.Ended != runstate.EndedStopped || !strings.Contains(result.Why, "could not be saved") {
				t.Fatalf("the edit is undone: %t; the run ends with %+v\n%s", isApplied, result, a.trace)
			}

			a.setup = allowing
			a.until(journal.Forward, plan.StepRollControlPlane)
			if result := a.until(journal.Back, ""); !result.Account.HasEditsToRestore() {
				t.Errorf("the rollback ends with the account %+v", result.Account)
			}
			a.wantSaved("hunter2")
		})
	}
}
