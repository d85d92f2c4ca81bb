package observe_test

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/muster-dev/muster/internal/audit"
	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/migrate/observe"
	"github.com/muster-dev/muster/internal/migrate/record/journal"
)

// Objects of a cluster of kOps 1.36, in the form of v1.36.2:tests/integration/update_cluster/minimal_gossip/data.
const (
	channelsPod    = "manifests/channels/kops-channels.yaml"
	etcdPod        = "manifests/etcd/main-masters.yaml"
	healthcheckPod = "manifests/static/kube-apiserver-healthcheck.yaml"
	caKeyset       = "pki/private/kubernetes-ca/keyset.yaml"
	keyset         = "pki/private/service-account/keyset.yaml"
	channelKey     = "addons/bootstrap-channel.yaml"
	controllerKey  = "addons/kops-controller.addons.k8s.io/k8s-1.16.yaml"
	limitRangeKey  = "addons/limit-range.addons.k8s.io/v1.5.0.yaml"

	controlPlaneConfig = `KeypairIDs: {kubernetes-ca: "69", service-account: "70"}
channelsManifest: s3://state/lyra.k8s.local/` + channelsPod + `
configStore: {keypairs: s3://state/lyra.k8s.local/pki}
etcdManifests: [s3://state/lyra.k8s.local/` + etcdPod + `]
staticManifests: [{key: kube-apiserver-healthcheck, path: ` + healthcheckPod + `}]
`
	limitRange = "kind: LimitRange"
)

func controllerManifest(image string) string {
	return "kind: ConfigMap\n---\nkind: DaemonSet\nspec: {template: {spec: {containers: [{name: kops-controller, image: '" + image + "'}]}}}"
}

var storedController = controllerManifest("registry.k8s.io/kops/kops-controller:1.36.2")

func hashOf(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

// faultyStore fails the reads below a folder, and counts those of the boot chain.
type faultyStore struct {
	store.Store
	folder string
	err    error
	reads  atomic.Int32
}

func (s *faultyStore) check(key string) error {
	_, key, _ = strings.Cut(key, "/")
	if folder, _, _ := strings.Cut(key, "/"); key != channelKey && slices.Contains([]string{"addons", "manifests", "pki"}, folder) {
		s.reads.Add(1)
	}
	if s.err != nil && strings.HasPrefix(key, s.folder) {
		return s.err
	}
	return nil
}

func (s *faultyStore) Get(ctx context.Context, key string) (store.Object, error) {
	if err := s.check(key); err != nil {
		return store.Object{}, err
	}
	return s.Store.Get(ctx, key)
}

func (s *faultyStore) List(ctx context.Context, prefix string) ([]string, error) {
	if err := s.check(prefix); err != nil {
		return nil, err
	}
	return s.Store.List(ctx, prefix)
}

// withBootChain observes lyra with a complete state store, in which some objects are replaced, or removed by an empty text.
func withBootChain(t *testing.T, changed map[string]string, st *faultyStore) *observe.Cluster {
	t.Helper()
	l := newLiveCluster(t)
	objects := map[string]string{
		"igconfig/control-plane/masters/nodeupconfig.yaml": controlPlaneConfig, "igconfig/node/nodes/nodeupconfig.yaml": "{}",
		channelsPod: "pod", etcdPod: "pod", healthcheckPod: "pod", caKeyset: "key", keyset: "key",
		controllerKey: storedController + "\n", limitRangeKey: limitRange,
		channelKey: fmt.Sprintf(`spec:
  addons:
  - {name: kops-controller.addons.k8s.io, id: k8s-1.16, manifest: kops-controller.addons.k8s.io/k8s-1.16.yaml, manifestHash: %s}
  - {name: limit-range.addons.k8s.io, manifest: limit-range.addons.k8s.io/v1.5.0.yaml, manifestHash: %s}
  - {name: dns-controller.addons.k8s.io}
`, hashOf(storedController), hashOf(limitRange)),
	}
	maps.Copy(objects, changed)
	for key, text := range objects {
		if text != "" {
			l.put(t, key, text)
		}
	}
	for i := range l.seen.Groups {
		g := &l.seen.Groups[i]
		g.Template.ID, g.Template.Boot.Cluster = "lt-"+g.Name, "lyra.k8s.local"
	}
	l.seen.Network.Rules = []cloud.Rule{{From: cloud.PartyWorkers, To: cloud.PartyControlPlane, Protocol: "all", High: 65535}}
	st.Store = l.store
	c, err := observe.ReadStore(t.Context(), st, "lyra.k8s.local")
	if err == nil {
		err = c.Observe(t.Context(), l)
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// auditBootChain returns the control plane's verdict, and the findings about the boot chain.
func auditBootChain(t *testing.T, c *observe.Cluster, api observe.API) (audit.Verdict, string) {
	t.Helper()
	if err := c.Inspect(t.Context(), api); err != nil {
		t.Fatal(err)
	}
	r := audit.Run(c.Audit(), nil)
	var lines []string
	for _, f := range r.Findings {
		if strings.HasPrefix(f.ID, "MU73") {
			lines = append(lines, f.Summary(r.Cluster))
		}
	}
	return r.Groups[0].Verdict, strings.Join(lines, "\n")
}

func wantBlocker(t *testing.T, c *observe.Cluster, id string) {
	t.Helper()
	if !slices.ContainsFunc(audit.CheckUpgrade(c.Audit(), cluster.None).Blockers, func(f audit.Finding) bool { return f.ID == id }) {
		t.Errorf("%s does not keep a migration from starting", id)
	}
}

func TestCompleteBootChainPassesAndIsNotReadByThePolledObservation(t *testing.T) {
	st := &faultyStore{}
	c := withBootChain(t, nil, st)
	if n := st.reads.Load(); n != 0 {
		t.Errorf("Stored and Look made %d reads of the boot chain", n)
	}
	if v, findings := auditBootChain(t, c, nil); v.Link(audit.LinkObjects).State != audit.Satisfied || findings != "" {
		t.Errorf("link %v, findings %q", v.Link(audit.LinkObjects), findings)
	}
	if v, why := c.CheckNoLinkBroken(t.Context()); v != journal.Pass {
		t.Errorf("the run's check: %s: %s", v, why)
	}
}

func TestControlPlaneDoesNotJoinWithoutAnObjectThatItReadsAtBoot(t *testing.T) {
	for key, fix := range map[string]string{
		channelsPod:    "terraform apply -target=aws_s3_object.manifests-channels-kops-channels",
		etcdPod:        "terraform apply -target=aws_s3_object.manifests-etcdmanager-main-masters",
		healthcheckPod: "terraform apply -target=aws_s3_object.manifests-static-kube-apiserver-healthcheck",
		channelKey:     "terraform apply -target=aws_s3_object.lyra-k8s-local-addons-bootstrap",
		keyset:         "restore " + keyset,
	} {
		t.Run(key, func(t *testing.T) {
			c := withBootChain(t, map[string]string{key: ""}, &faultyStore{})
			if v, why := c.CheckNewNodesJoin(t.Context()); v != journal.Fail || !strings.Contains(why, key) || !strings.Contains(why, fix) {
				t.Errorf("the run's check: %s: %s", v, why)
			}
			v, findings := auditBootChain(t, c, nil)
			if v.Joinable != audit.DoesNotJoin || v.BrokenLink != audit.LinkObjects {
				t.Errorf("verdict %s at %q", v.Joinable, v.BrokenLink)
			}
			if !strings.HasPrefix(findings, "MU730") || !strings.Contains(findings, "lacks "+key) || !strings.Contains(findings, fix) {
				t.Errorf("findings: %s", findings)
			}
			wantBlocker(t, c, "MU730")
		})
	}
}

func TestAKeysetThatHasOnlyItsFormerNameIsABlocker(t *testing.T) {
	const former = "pki/private/ca/keyset.yaml"

	c := withBootChain(t, map[string]string{caKeyset: "", former: "key"}, &faultyStore{})
	_, findings := auditBootChain(t, c, nil)
	if want := "copy s3://state/lyra.k8s.local/" + former + " to s3://state/lyra.k8s.local/" + caKeyset; !strings.Contains(findings, want) {
		t.Errorf("findings: %s", findings)
	}
	wantBlocker(t, c, "MU733")

	// kOps leaves the former object in place when it renames a keyset.
	if _, findings := auditBootChain(t, withBootChain(t, map[string]string{former: "key"}, &faultyStore{}), nil); findings != "" {
		t.Errorf("with both names: %s", findings)
	}
}

func TestChannelAheadOfItsManifestsIsABlocker(t *testing.T) {
	c := withBootChain(t, map[string]string{controllerKey: controllerManifest("kops-controller:1.35.1"), limitRangeKey: ""}, &faultyStore{})
	v, why := c.CheckNewNodesJoin(t.Context())
	_, findings := auditBootChain(t, c, nil)
	for _, want := range []string{
		controllerKey + " does not match", limitRangeKey + " is missing", "would record the add-on as up to date",
		"terraform apply -target=aws_s3_object.lyra-k8s-local-addons-kops-controller-addons-k8s-io-k8s-1-16 " +
			"-target=aws_s3_object.lyra-k8s-local-addons-limit-range-addons-k8s-io -target=aws_s3_object.lyra-k8s-local-addons-bootstrap.",
		"kubectl annotate namespace kube-system addons.k8s.io/kops-controller.addons.k8s.io-",
	} {
		if v != journal.Fail || !strings.Contains(why, want) || !strings.Contains(findings, want) {
			t.Errorf("want %q in\nthe run's check: %s: %s\nand the findings: %s", want, v, why, findings)
		}
	}
	wantBlocker(t, c, "MU731")
}

func TestUnreadableBootChainIsUnknown(t *testing.T) {
	for _, err := range []error{store.ErrDenied, store.ErrTransient} {
		for _, folder := range []string{"manifests", "pki", limitRangeKey} {
			c := withBootChain(t, nil, &faultyStore{folder: folder, err: err})
			if v, why := c.CheckNoLinkBroken(t.Context()); v != journal.Unknown || !strings.Contains(why, err.Error()) {
				t.Errorf("%s, %v: the run's check: %s: %s", folder, err, v, why)
			}
			v, findings := auditBootChain(t, c, nil)
			if findings != "" || folder != limitRangeKey && v.Link(audit.LinkObjects).State != audit.Undecided {
				t.Errorf("%s, %v: link %v, findings %q", folder, err, v.Link(audit.LinkObjects), findings)
			}
			notChecked := audit.CheckUpgrade(c.Audit(), cluster.None).NotChecked
			if !slices.ContainsFunc(notChecked, func(line string) bool { return strings.HasSuffix(line, err.Error()) }) {
				t.Errorf("%s, %v: not checked: %q", folder, err, notChecked)
			}
		}
	}
}

func TestPartialCopyOfAStateStoreRaisesNoAlarmForWhatItLeavesOut(t *testing.T) {
	for want, changed := range map[string]map[string]string{
		"":      {keyset: "", limitRangeKey: "", channelsPod: "", etcdPod: "", healthcheckPod: ""},
		"MU730": {keyset: "", limitRangeKey: "", channelsPod: ""},
		"MU731": {keyset: "", limitRangeKey: "", controllerKey: "edited"},
	} {
		v, findings := auditBootChain(t, withBootChain(t, changed, &faultyStore{}), nil)
		if id, _, _ := strings.Cut(findings, " "); id != want || strings.Contains(findings, keyset) || strings.Contains(findings, limitRangeKey) {
			t.Errorf("want %q, got: %s", want, findings)
		}
		if l := v.Link(audit.LinkObjects); want == "" && l.State != audit.Unobservable {
			t.Errorf("link %v", l)
		}
	}
}

// controllerAPI is a cluster that has recorded a hash for kops-controller, and runs an image.
type controllerAPI struct {
	observe.API
	recorded, image string
}

func (a controllerAPI) Get(_ context.Context, at string, _ url.Values, _ int64, answer any) error {
	switch path.Base(at) {
	case "kube-system":
		version := fmt.Sprintf(`{"channel":"s3://state","id":"k8s-1.16","manifestHash":%q,"systemGeneration":1}`, a.recorded)
		return json.Unmarshal(fmt.Appendf(nil, `{"metadata":{"annotations":{"addons.k8s.io/kops-controller.addons.k8s.io":%q}}}`, version), answer)
	case "kops-controller":
		return json.Unmarshal(fmt.Appendf(nil, `{"spec":{"template":{"spec":{"containers":[{"name":"kops-controller","image":%q}]}}}}`, a.image), answer)
	}
	return errors.New("forbidden")
}

func TestOldAddonUnderANewHashIsFoundThroughTheAPI(t *testing.T) {
	const old = "registry.k8s.io/kops/kops-controller:1.35.1"
	const found = "MU732 the cluster has recorded the manifest of kops-controller 1.36.2 as applied, but its DaemonSet has 1.35.1; " +
		"have all add-ons applied again, since the others may be as old: kubectl annotate namespace kube-system " +
		"addons.k8s.io/kops-controller.addons.k8s.io- addons.k8s.io/limit-range.addons.k8s.io- addons.k8s.io/dns-controller.addons.k8s.io-"
	for name, c := range map[string]struct{ recorded, image, want string }{
		"recorded and not applied": {hashOf(storedController), old, found},
		"still to be applied":      {hashOf("before"), old, ""},
		"applied, from a mirror":   {hashOf(storedController), "mirror:5000/kops-controller:1.36.2@sha256:00", ""},
		"applied, by digest":       {hashOf(storedController), "mirror:5000/kops-controller@sha256:00", ""},
	} {
		if _, got := auditBootChain(t, withBootChain(t, nil, &faultyStore{}), controllerAPI{recorded: c.recorded, image: c.image}); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
