//go:build kops && full

package cluster

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/addons"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/kube"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/migrate/change/drift"
	"github.com/muster-dev/muster/internal/migrate/change/liveaddons"
	"github.com/muster-dev/muster/internal/shell"
	"github.com/muster-dev/muster/internal/testing/apitest"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// A channel is the add-ons of a cluster, by the path of each file below addons/.
type channel map[string]string

const channelFile = "bootstrap-channel.yaml"

// expectedChannel returns the add-ons that a release of kOps expects for one of the clusters of its own tests.
func expectedChannel(t *testing.T, release, cluster string) channel {
	list := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}", "k8s.io/kops")
	list.Dir = "kops-" + release
	module, err := list.Output()
	if err != nil {
		t.Fatalf("the source of kOps %s is not in the module cache: %v", release, err)
	}

	read := func(name string) string {
		files, _ := filepath.Glob(filepath.Join(strings.TrimSpace(string(module)), "tests/integration/update_cluster", cluster, "data/*-addons-"+name+"_content"))
		if len(files) != 1 {
			t.Fatalf("kOps %s has the files %q for %s of %s", release, files, name, cluster)
		}
		data, err := os.ReadFile(files[0])
		if err != nil {
			t.Fatal(err)
		}
		return string(data)
	}

	c := channel{channelFile: read("bootstrap")}
	for _, a := range c.entries(t) {
		c[a.Manifest] = read(strings.TrimSuffix(a.Name+"-"+a.ID, "-"))
	}
	return c
}

func (c channel) entries(t *testing.T) []addons.Addon {
	entries, err := addons.Parse([]byte(c[channelFile]))
	if err != nil {
		t.Fatal(err)
	}
	return entries
}

func parseManifest(t *testing.T, manifest string) []addondiff.Object {
	objects, err := addondiff.Parse([]byte(manifest))
	if err != nil {
		t.Fatal(err)
	}
	return objects
}

// onlyAPI returns a cluster that has an API server, and no cloud.
func onlyAPI(t *testing.T) *setup {
	s := &setup{T: t, name: "prod.k8s.local", dir: t.TempDir()}
	s.kube = apitest.Start(t, s.name, nil)
	s.useClients()
	s.Setenv("KUBECONFIG", s.kube.Admin)
	s.Setenv("KUBECACHEDIR", t.TempDir())
	return s
}

// applyChannel has a kOps apply some add-ons, and reports whether the API server has accepted all their objects.
func (s *setup) applyChannel(variable string, c channel) bool {
	dir := s.TempDir()
	for name, text := range c {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700); err != nil {
			s.Fatal(err)
		}
		write(s.T, filepath.Join(dir, name), text)
	}

	out, err := exec.CommandContext(s.Context(), os.Getenv(variable), "toolbox", "addons", "apply", "file://"+filepath.Join(dir, channelFile), "--yes").CombinedOutput()
	if err != nil {
		s.Logf("%s: %v\n%s", variable, err, out)
	}
	isOnlyUnhealthy := strings.Contains(string(out), "not all objects were healthy") && !strings.Contains(string(out), "not all objects were applied")
	return err == nil || isOnlyUnhealthy
}

// review returns what Muster finds for a user if the add-ons of one channel follow those of another.
func (s *setup) review(kubeconfig string, today, next channel) (lost []addondiff.Edit, stuck []drift.StuckAddon) {
	st := new(mem.Store)
	for name, text := range today {
		if _, err := st.Put(s.Context(), s.name+"/addons/"+name, []byte(text), ""); err != nil {
			s.Fatal(err)
		}
	}
	api, err := kube.Open(kube.Config{Kubeconfig: kubeconfig})
	if err != nil {
		s.Fatal(err)
	}
	defer api.Close()

	installed, err := liveaddons.Read(s.Context(), api, st, s.name)
	if err != nil || len(installed) == 0 {
		s.Fatalf("read %d add-ons: %v", len(installed), err)
	}

	tester := liveaddons.NewTester(api)
	for _, a := range installed {
		for _, entry := range next.entries(s.T) {
			if entry.Name != a.Name {
				continue
			}

			manifest := addondiff.Manifest{Addon: entry, Objects: parseManifest(s.T, next[entry.Manifest])}
			if a.Name == kops.DNSControllerAddon {
				manifest.Objects, manifest.Prune.Kinds = nil, []addons.PrunedKind{{Group: "apps", Kind: "Deployment"}, {Kind: "ServiceAccount"}}
			}
			outcomes := map[addondiff.ID]addondiff.Outcome{}
			for _, o := range manifest.Objects {
				if !a.IsRecreated(o) {
					outcomes[o.ID()] = tester.Outcome(s.Context(), a, o)
				}
			}
			lost = append(lost, a.Lost(manifest, outcomes)...)
			stuck = append(stuck, drift.StuckAddons(a, manifest, outcomes)...)
		}
	}
	return lost, stuck
}

// A history is what was done to the objects of an add-on before kOps 1.35. In its commands of kubectl, TODAY is the file with today's
// manifest, and OLD that with an older one.
type history struct {
	commands []string
	// isLast means that the manifest has not changed since, so that kOps 1.35 has not applied it.
	isLast bool
}

const (
	// unlessShared ignores that an object exists already, since two of Scaleway's add-ons have the same Secret.
	unlessShared       = " 2>&1 | grep created"
	applyAsKops        = "apply --server-side --force-conflicts --field-manager=kops -f "
	clearManagedFields = `patch --type merge --patch '{"metadata":{"managedFields":[{}]}}' -f `
)

// Until 1.22, kOps ran kubectl apply (v1.21.5:channels/pkg/channels/apply.go), whose manager is kubectl until Kubernetes 1.18. It then ran
// three commands under its own name (channels/pkg/channels, KubectlApplier). Objects from before Kubernetes 1.18 have no managedFields.
var histories = []history{
	{},
	{commands: []string{"apply -f OLD"}},
	{commands: []string{"apply -f OLD", "apply -f TODAY"}, isLast: true},
	{commands: []string{"apply --field-manager kubectl -f OLD"}},
	{commands: []string{"apply -f OLD", clearManagedFields + "OLD"}},
	{commands: []string{"apply -f OLD", clearManagedFields + "OLD", "apply -f TODAY"}, isLast: true},
	{commands: []string{"apply -f OLD", applyAsKops + "TODAY", "replace --field-manager=kops -f TODAY || true", applyAsKops + "TODAY"}, isLast: true},
	{commands: []string{"create -f OLD" + unlessShared}},
	{commands: []string{"create -f TODAY" + unlessShared, "replace -f TODAY || true"}, isLast: true},
}

// aged returns a manifest with what those of kOps 1.21 have, and today's lack (v1.21.5:upup/models/cloudup/resources/addons, and
// upup/pkg/fi/cloudup/tests/bootstrapchannelbuilder/simple).
func aged(objects []addondiff.Object) (manifest string) {
	put := func(o map[string]any, value any, keys ...string) {
		for _, key := range keys[:len(keys)-1] {
			if member(o, key) == nil {
				o[key] = map[string]any{}
			}
			o = member(o, key)
		}
		o[keys[len(keys)-1]] = value
	}

	for _, o := range objects {
		put(o, nil, "metadata", "creationTimestamp")
		put(o, "1.21.5", "metadata", "labels", "addon.kops.k8s.io/version")
		put(o, "true", "metadata", "labels", "kubernetes.io/cluster-service")

		pod := member(o, "spec", "template", "spec")
		if pod != nil {
			put(o, "", "spec", "template", "metadata", "annotations", "scheduler.alpha.kubernetes.io/critical-pod")
			put(pod, "", "nodeSelector", "node-role.kubernetes.io/master")
			container := pod["containers"].([]any)[0].(map[string]any)
			container["image"] = strings.Replace(container["image"].(string), "registry.k8s.io", "k8s.gcr.io", 1)
			if o.ID().Name == "dns-controller" {
				pod["serviceAccount"] = "dns-controller"
				container["command"] = []string{"/dns-controller", "--watch-ingress=false", "--dns=gossip"}
			}
		}

		data, _ := json.Marshal(o)
		manifest += string(data) + "\n"
	}
	return manifest
}

func (s *setup) relive(h history, a addons.Addon, manifest string) {
	today, old := filepath.Join(s.dir, "today.yaml"), filepath.Join(s.dir, "old.json")
	write(s.T, today, manifest)
	write(s.T, old, aged(parseManifest(s.T, manifest)))

	for _, command := range h.commands {
		if strings.HasPrefix(command, "create") { // which refuses the resourceVersion that CoreDNS's Service has
			s.typeLine(0, `sed -i -e '/^  resourceVersion: "0"/d' -e 's/,"resourceVersion":"0"//' `+today+" "+old)
		}
		s.typeLine(0, "kubectl "+strings.NewReplacer("-f TODAY", "-f "+today, "-f OLD", "-f "+old).Replace(command))
	}
	if h.isLast {
		s.recordAsApplied(a)
	}
}

func (s *setup) recordAsApplied(entries ...addons.Addon) {
	command := "kubectl annotate --overwrite namespace kube-system"
	for _, a := range entries {
		command += fmt.Sprintf(` '%s={"id":%q,"manifestHash":%q,"systemGeneration":1}'`, a.Annotation(), a.ID, a.Hash)
	}
	s.typeLine(0, command)
}

// Each add-on has another history. The cluster with gossip is tried with every history for every add-on.
func TestUntouchedAddonsHaveNoFindingWhateverTheirHistory(t *testing.T) {
	fixture.UseRealKops(t)
	clusters := slices.Repeat([]string{"minimal_gossip"}, len(histories))
	clusters = append(clusters, "minimal_gce", "minimal_hetzner", "minimal_scaleway", "privatecilium", "privatecalico", "privateflannel")

	for shift, name := range clusters {
		t.Run(name, func(t *testing.T) {
			today, next := expectedChannel(t, "1.35", name), expectedChannel(t, "1.36", name)
			s := onlyAPI(t)
			for i, a := range today.entries(t) {
				s.relive(histories[(i+shift)%len(histories)], a, today[a.Manifest])
			}
			if !s.applyChannel("KOPS_BEFORE", today) {
				t.Fatal("kOps 1.35 cannot apply the add-ons")
			}
			s.recordAsApplied(today.entries(t)...) // as kOps would if they had pods

			lost, stuck := s.review(s.kube.Admin, today, next)
			lostInModel, stuckInModel := s.review(s.kube.ReadOnly, today, next)
			if len(lost)+len(lostInModel) > 0 {
				t.Errorf("false edits: %+v; with the model: %+v", lost, lostInModel)
			}
			if len(stuck)+len(stuckInModel) > 0 {
				s.wantStuckUntilFixed(next, stuck, stuckInModel)
			}
		})
	}
}

// wantStuckUntilFixed checks findings about add-ons that kOps cannot apply. Some histories have that effect without any edit: the probe of
// ebs-csi-node keeps its exec if a manager that kOps does not take over has it, too, and kOps 1.36 adds an httpGet.
func (s *setup) wantStuckUntilFixed(next channel, stuck, stuckInModel []drift.StuckAddon) {
	if len(stuck) != len(stuckInModel) || s.applyChannel("KOPS", next) {
		s.Fatalf("false findings: %+v; with the model: %+v", stuck, stuckInModel)
	}

	for _, addon := range stuck {
		s.followFix(addon)
	}
	if !s.applyChannel("KOPS", next) {
		s.Error("kOps cannot apply the add-ons after the fixes")
	}
}

func (s *setup) followFix(addon drift.StuckAddon) {
	fix := addon.Fix(shell.Target{})
	s.Logf("%s\n%s", addon.Text, fix)
	_, command, hasCommand := strings.Cut(fix, ": kubectl ")
	if !hasCommand {
		s.Fatal("the fix has no command")
	}
	s.typeLine(0, "kubectl "+command)
}

const smallAddon = `apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: app, namespace: kube-system}
spec: {maxUnavailable: 1, selector: {matchLabels: {app: app}}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: app, namespace: kube-system}
spec: {maxReplicas: 3, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: app}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: app, namespace: kube-system, labels: {release: one}}
spec:
  selector: {matchLabels: {app: app}}
  template:
    metadata: {labels: {app: app}}
    spec: {containers: [{name: controller, image: "app:1"}]}
`

func channelOf(name, manifest string) channel {
	hash := sha256.Sum256([]byte(strings.TrimSpace(manifest)))
	entry := fmt.Sprintf("kind: Addons\nmetadata: {name: bootstrap}\nspec: {addons: [{name: %s, manifest: app.yaml, manifestHash: %x}]}", name, hash)
	return channel{channelFile: entry, "app.yaml": manifest}
}

// Muster says that kOps cannot apply an add-on exactly if it cannot, and kOps can after the printed fix.
func TestAnAddonThatKopsCannotApplyIsNamedWithAFix(t *testing.T) {
	fixture.UseRealKops(t)
	const (
		budget     = `patch pdb/app --type merge --patch '{"spec":{"maxUnavailable":null,"minAvailable":1}}' --field-manager `
		deployment = `{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"app"},` + `"spec":{"template":{"spec":{"containers":[{"name":"controller","args":["-a"]}]}}}}`
	)
	s := onlyAPI(t)

	for i, c := range []struct {
		commands []string
		// renames means that the next manifest has another name for the container, and needsDryRun that the model lacks the cause.
		renames, needsDryRun bool
		cause                string
	}{
		{commands: []string{budget + "kubectl-patch"}, cause: "minAvailable"},
		{commands: []string{budget + "before-first-apply"}, cause: "minAvailable"},
		{commands: []string{budget + "kubectl-edit"}}, // which kOps takes over
		{commands: []string{"apply --server-side --field-manager Terraform -f - <<'JSON'\n" + deployment + "\nJSON"}, renames: true, cause: "image: Required"},
		{commands: []string{
			`patch deployment/app --field-manager kubectl-edit --patch '{"spec":{"template":{"spec":{"volumes":[{"name":"extra","emptyDir":{}}]}}}}'`,
			`patch deployment/app --patch '` + inContainer("controller", `"volumeMounts":[{"name":"extra","mountPath":"/extra"}]`) + `'`,
		}, needsDryRun: true, cause: "volumeMounts"},
		{commands: []string{`patch horizontalpodautoscalers.v1.autoscaling/app --field-manager kubectl-edit --patch '{"spec":{"maxReplicas":9}}'`}, cause: "cannot merge"},
	} {
		name := fmt.Sprint("app", i)
		manifest := strings.Replace(smallAddon, "release: one", "release: two", 1)
		if c.renames {
			manifest = strings.Replace(manifest, "name: controller", "name: server", 1)
		}
		today, next := channelOf(name, smallAddon), channelOf(name, manifest)

		s.kubectl("", "delete --ignore-not-found pdb/app hpa/app deployment/app")
		s.applyChannel("KOPS_BEFORE", today)
		for _, command := range c.commands {
			s.kubectl("", command)
		}

		lost, stuck := s.review(s.kube.Admin, today, next)
		_, stuckInModel := s.review(s.kube.ReadOnly, today, next)
		applies := s.applyChannel("KOPS", next)
		if c.cause == "" {
			if !applies || len(stuck)+len(stuckInModel) > 0 || len(lost) == 0 {
				t.Errorf("%s: kOps applies it: %t; got %+v, %+v and the edits %+v", name, applies, stuck, stuckInModel, lost)
			}
			continue
		}

		if applies || len(stuck) != 1 || !strings.Contains(stuck[0].Text, c.cause) || len(lost) > 0 || (len(stuckInModel) == 0) != c.needsDryRun {
			t.Errorf("%s: kOps applies it: %t; got %+v, %+v and the edits %+v", name, applies, stuck, stuckInModel, lost)
			continue
		}

		_, stuck = s.review(s.kube.Admin, today, next) // kOps's attempt may have changed the managers
		s.followFix(stuck[0])
		if !s.applyChannel("KOPS", next) {
			t.Errorf("%s: kOps cannot apply it after the fix", name)
		}
	}
}
