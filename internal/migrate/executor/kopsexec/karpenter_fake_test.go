package kopsexec_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/muster-dev/muster/internal/cluster"
	"github.com/muster-dev/muster/internal/cluster/cloud"
	"github.com/muster-dev/muster/internal/cluster/karpenter"
	"github.com/muster-dev/muster/internal/cluster/store"
	"github.com/muster-dev/muster/internal/cluster/store/mem"
	"github.com/muster-dev/muster/internal/migrate/tool/kopsbin"
	"github.com/muster-dev/muster/internal/testing/kopstest"
)

// burst is the instance group that Karpenter manages. In the fake AWS it is a group of size 0, whose template is the script.
const burst = "burst"

type jsonObject = map[string]any

// fakeKarpenter is Karpenter's API in front of a setup's, with a controller that acts at once. It follows the same rules as that
// of test/e2e, which has their sources.
type fakeKarpenter struct {
	*setup
	aws kopstest.FakeAWS

	mu      sync.Mutex
	objects map[string]jsonObject // by path
	// violations lists the operations that would have harmed a real cluster.
	violations []string
	writes     int
	// afterWrite is called after each change by a client. While down is true, every request for Karpenter's objects fails.
	afterWrite func()
	down       bool
}

// karpenterSetup is [fakeSetup] with the group burst, the operator's EC2NodeClass and NodePool "own", and some nodes of it.
func karpenterSetup(t *testing.T, nodes int) *fakeKarpenter {
	t.Helper()
	st := &mem.Store{Name: "kops-state"}
	manifest := strings.Replace(instanceGroup(burst, "Node"), "  maxSize: 3\n  minSize: 2\n", "  manager: Karpenter\n", 1)
	if _, err := st.Put(t.Context(), store.Paths("lyra.k8s.local").Group(burst), []byte(manifest), store.Absent); err != nil {
		t.Fatal(err)
	}
	s, p := setupWithoutBoots(t, st, nil, "")
	k := &fakeKarpenter{setup: s, aws: p, objects: map[string]jsonObject{}, afterWrite: func() {}}
	k.must(p.Change(t.Context(), func(s *kopstest.FakeState) error {
		s.Groups = slices.Insert(s.Groups, 0, kopstest.FakeGroup{Name: burst, ID: burst, Role: cluster.RoleNode, First: 1, Versions: s.Groups[1].Versions})
		return nil
	}))
	s.provider, s.poll = editedProvider{p, hideScalingGroup}, time.Second
	find := s.find
	s.find = func(version string) *kopsbin.Kops {
		kops := find(version)
		start := kops.Start
		kops.Start = func(ctx context.Context, args []string, out io.Writer) error {
			defer k.afterKops(version, args)
			return start(ctx, args, out)
		}
		return kops
	}
	k.must(s.find("1.35.2").Run(t.Context(), []string{"update", "cluster", "--name", s.name, "--create-kube-config=false", "--yes"}, func(string) {}))
	k.addNodePool("own", nil)
	for n := range nodes {
		k.launch(fmt.Sprint("own-", n), "own")
	}
	s.boot(time.Second)
	return k
}

func (k *fakeKarpenter) must(err error) {
	if err != nil && k.t.Context().Err() == nil {
		k.t.Error(err)
	}
}

// hideScalingGroup makes burst what the provider sees of Karpenter: instances with their own user-data, or nothing.
func hideScalingGroup(o *cloud.Observation) {
	g := o.Groups[0]
	for n := range g.Instances {
		i := &g.Instances[n]
		i.Boot, i.Generation, i.Version, i.Manager = kopstest.UserData(g, *i), cloud.GenerationUnknown, "", cloud.ManagerKarpenter
	}
	if o.Groups[0] = (cloud.Group{Name: burst, Role: g.Role, Instances: g.Instances}); len(g.Instances) == 0 {
		o.Groups = o.Groups[1:]
		return
	}
	o.Gaps = append(o.Gaps, cloud.Gap{What: cloud.GapBoot, Subject: burst, Why: "no Auto Scaling group of this name"})
}

func (k *fakeKarpenter) script() string {
	state, err := k.aws.Read(context.Background())
	k.must(err)
	versions := state.Groups[0].Versions
	return versions[len(versions)-1] + "echo \"== nodeup node config done ==\"\n"
}

// afterKops writes the script, and applies the add-on of kOps 1.36: it has the group's objects if the update includes workers,
// and prunes them otherwise.
func (k *fakeKarpenter) afterKops(version string, args []string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	_, err := k.store.Put(context.Background(), store.Paths(k.name).NodeupScript(burst), []byte(k.script()), store.Any)
	k.must(err)
	const managedBy = "app.kubernetes.io/managed-by"
	switch pool := k.objects[karpenter.NodePoolsPath+"/"+burst]; {
	case version != kopstest.Version || !slices.Contains(args, "--yes"):
	case !strings.Contains(strings.Join(args, " "), "roles=control-plane"):
		k.addNodePool(burst, jsonObject{karpenter.AddonLabel: karpenter.Addon, managedBy: "kops"})
	case decodeAs[karpenter.NodePool](pool).Labels[managedBy] != "":
		k.violations = append(k.violations, "kOps pruned its NodePool")
	}
}

func (k *fakeKarpenter) addNodePool(name string, labels jsonObject) {
	k.apply(karpenter.NodeClassesPath+"/"+name, jsonObject{
		"metadata": jsonObject{"name": name, "labels": labels},
		"spec":     jsonObject{"userData": k.script(), "tags": jsonObject{karpenter.ClusterTag: k.name, karpenter.GroupTag: burst}},
		"status":   jsonObject{"conditions": []jsonObject{{"type": "Ready", "status": "True"}}},
	})
	pool := jsonObject{"template": jsonObject{"spec": jsonObject{"nodeClassRef": jsonObject{"name": name}}}}
	if k.objects[karpenter.NodePoolsPath+"/"+name] == nil {
		pool["disruption"] = jsonObject{"budgets": []jsonObject{{"nodes": "10%"}}} // the CRD's default
	}
	k.apply(karpenter.NodePoolsPath+"/"+name, jsonObject{"metadata": jsonObject{"name": name, "labels": labels}, "spec": pool})
}

// apply merges a patch into an object, or creates it.
func (k *fakeKarpenter) apply(at string, patch jsonObject) {
	k.objects[at] = mergePatch(k.objects[at], decodeAs[jsonObject](patch))
}

func mergePatch(object, patch jsonObject) jsonObject {
	merged := jsonObject{}
	maps.Copy(merged, object)
	for key, value := range patch {
		below, _ := merged[key].(jsonObject)
		if nested, ok := value.(jsonObject); ok {
			value = mergePatch(below, nested)
		}
		if merged[key] = value; value == nil || fmt.Sprint(value) == "map[]" {
			delete(merged, key)
		}
	}
	return merged
}

func decodeAs[T any](object any) (value T) {
	data, _ := json.Marshal(object) // it is made of JSON's types
	_ = json.Unmarshal(data, &value)
	return value
}

func (k *fakeKarpenter) class(name string) karpenter.NodeClass {
	return decodeAs[karpenter.NodeClass](k.objects[karpenter.NodeClassesPath+"/"+name])
}

func (k *fakeKarpenter) pool(name string) karpenter.NodePool {
	return decodeAs[karpenter.NodePool](k.objects[karpenter.NodePoolsPath+"/"+name])
}

// launch creates a NodeClaim and its instance.
func (k *fakeKarpenter) launch(name, pool string) {
	var id string
	k.must(k.aws.Change(context.Background(), func(s *kopstest.FakeState) error {
		s.Launched++
		id = fmt.Sprintf("i-%04d", s.Launched)
		s.Instances = append(s.Instances, kopstest.FakeInstance{ID: id, Group: burst, UserData: k.class(pool).Spec.UserData})
		return nil
	}))
	k.apply(karpenter.NodeClaimsPath+"/"+name, jsonObject{
		"metadata": jsonObject{"name": name, "labels": jsonObject{karpenter.NodePoolLabel: pool}},
		"spec":     jsonObject{"requirements": []any{}}, "status": jsonObject{"providerID": "aws:///us-east-1a/" + id},
	})
}

// terminate deletes a NodeClaim and its instance. A static NodePool launches another.
func (k *fakeKarpenter) terminate(at string) {
	claim := decodeAs[karpenter.NodeClaim](k.objects[at])
	delete(k.objects, at)
	if node := k.kube.Node(claim.Instance()); node != nil && !node.Spec.Unschedulable && claim.Name != karpenter.CanaryName(burst) {
		k.violations = append(k.violations, claim.Name+" was deleted undrained")
	}
	k.must(k.aws.Terminate(context.Background(), claim.Instance()))
	if pool := k.pool(claim.Labels[karpenter.NodePoolLabel]); pool.Static() {
		k.launch(claim.Name+"-next", pool.Name)
	}
}

// checkDrift records the nodes that Karpenter would now replace on its own.
func (k *fakeKarpenter) checkDrift() {
	state, err := k.aws.Read(context.Background())
	k.must(err)
	paused := slices.ContainsFunc(k.pool("own").Spec.Disruption.Budgets, func(b jsonObject) bool { return b["nodes"] == "0" })
	for _, i := range state.Instances {
		if i.Group == burst && i.UserData != k.class("own").Spec.UserData && !paused {
			k.violations = append(k.violations, i.ID+" has drifted, and no budget protects it")
		}
	}
}

func (k *fakeKarpenter) RoundTrip(r *http.Request) (*http.Response, error) {
	if !strings.HasPrefix(r.URL.Path, "/apis/karpenter.") {
		return k.kube.RoundTrip(r)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", "application/json")
	code, body := k.serve(r)
	w.WriteHeader(code)
	k.must(json.NewEncoder(w).Encode(body))
	if r.Method != http.MethodGet && code == http.StatusOK {
		k.writes++
		k.checkDrift()
		k.afterWrite()
	}
	return w.Result(), nil
}

func (k *fakeKarpenter) serve(r *http.Request) (code int, answer any) {
	at, body := r.URL.Path, jsonObject{}
	if r.Method == http.MethodPost || r.Method == http.MethodPatch {
		k.must(json.NewDecoder(r.Body).Decode(&body))
	}
	switch claim := decodeAs[karpenter.NodeClaim](body); {
	case k.down:
		return http.StatusServiceUnavailable, nil
	case r.Method == http.MethodPost && k.objects[at+"/"+claim.Name] != nil:
		return http.StatusConflict, nil
	case r.Method == http.MethodPost:
		if k.pool(claim.Labels[karpenter.NodePoolLabel]).Static() {
			k.violations = append(k.violations, claim.Name+" exceeds the replicas of a static NodePool")
		}
		k.launch(claim.Name, claim.Labels[karpenter.NodePoolLabel])
	case path.Base(path.Dir(at)) == "v1":
		return http.StatusOK, jsonObject{"items": k.list(at)}
	case k.objects[at] == nil:
		return http.StatusNotFound, nil
	case r.Method == http.MethodPatch:
		delete(body["metadata"].(jsonObject), "resourceVersion") // a precondition, which this API does not check
		k.apply(at, body)
	case r.Method == http.MethodDelete && path.Dir(at) == karpenter.NodeClaimsPath:
		k.terminate(at)
	case r.Method == http.MethodDelete:
		delete(k.objects, at)
	}
	return http.StatusOK, k.objects[at]
}

func (k *fakeKarpenter) list(collection string) (items []jsonObject) {
	for _, at := range slices.Sorted(maps.Keys(k.objects)) {
		if path.Dir(at) == collection {
			items = append(items, k.objects[at])
		}
	}
	return items
}
