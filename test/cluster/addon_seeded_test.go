//go:build kops && full

package cluster

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-dev/muster/internal/cluster/addons"
	"github.com/muster-dev/muster/internal/kops"
	"github.com/muster-dev/muster/internal/migrate/change/addondiff"
	"github.com/muster-dev/muster/internal/testing/fixture"
)

// The ways in which people edit an object.
const (
	byEdit    = "edit"
	byPatch   = "patch"
	bySet     = "set"
	byScale   = "scale"
	byApply   = "apply"
	byRestart = "rollout restart"
	byTool    = "server-side apply"
)

var (
	waysOfEditing = []string{byEdit, byPatch, bySet, byScale, byApply, byRestart, byTool}
	// withAPatch are the ways that can change any field.
	withAPatch = []string{byEdit, byPatch, byApply, byTool}
)

// A seededEdit writes a number that nothing else in the cluster has. It is lost if its object lacks that number afterwards.
type seededEdit struct {
	object addondiff.ID
	field  string
	ways   []string
	// patch is a strategic merge patch, and command has the arguments of kubectl for the other ways. MARK stands for the number.
	patch, command string

	way, mark string
}

// possibleEdits returns edits of different fields of an object.
func possibleEdits(o addondiff.Object) (all []seededEdit) {
	add := func(field, patch string) {
		all = append(all, seededEdit{object: o.ID(), field: field, patch: patch, ways: withAPatch})
	}

	switch o.ID().Kind {
	case "Deployment", "DaemonSet":
		all = possibleEditsOfPods(o)
		add("label", `{"metadata":{"labels":{"example.com/team":"MARK"}}}`)
	case "ConfigMap":
		add("new key", `{"data":{"seeded":"MARK"}}`)
		data, _ := o["data"].(map[string]any)
		for _, key := range slices.Sorted(maps.Keys(data)) {
			if strings.HasSuffix(key, "-max") { // for which the spec has no field that Muster would try
				add(key, `{"data":{"`+key+`":"MARK"}}`)
			}
		}
	case "ClusterRole":
		add("rules", `{"rules":`+appended(o["rules"], `{"apiGroups":["example.com"],"resources":["sMARK"],"verbs":["get"]}`)+`}`)
	case "Service":
		add("port", `{"spec":{"ports":[{"name":"seeded","port":MARK,"protocol":"TCP"}]}}`)
	case "ServiceAccount":
		add("annotation", `{"metadata":{"annotations":{"example.com/owner":"MARK"}}}`)
	}
	return all
}

func possibleEditsOfPods(o addondiff.Object) (all []seededEdit) {
	pod := member(o, "spec", "template", "spec")
	container := pod["containers"].([]any)[0].(map[string]any)
	name := container["name"].(string)
	inPod := func(fields string) string { return `{"spec":{"template":{"spec":{` + fields + `}}}}` }
	add := func(field, patch, command string, ways ...string) {
		all = append(all, seededEdit{object: o.ID(), field: field, patch: patch, command: command, ways: ways})
	}

	add("revisionHistoryLimit", `{"spec":{"revisionHistoryLimit":MARK}}`, "", withAPatch...)
	add("pod annotation", `{"spec":{"template":{"metadata":{"annotations":{"example.com/port":"MARK"}}}}}`, "", withAPatch...)
	add("grace period", inPod(`"terminationGracePeriodSeconds":MARK`), "", withAPatch...)
	add("priority class", inPod(`"priorityClassName":"pMARK"`), "", withAPatch...)
	add("node selector", inPod(`"nodeSelector":{"pool":"pMARK"}`), "", byEdit, byPatch, byApply)
	add("tolerations", inPod(`"tolerations":`+appended(pod["tolerations"], `{"key":"tMARK","operator":"Exists"}`)), "", withAPatch...)
	add("volume", inPod(`"volumes":[{"name":"vMARK","emptyDir":{}}]`), "", withAPatch...)
	add("sidecar", inPod(`"initContainers":[{"name":"cMARK","image":"example.com/init:1"}]`), "", withAPatch...)
	add("args", inContainer(name, `"args":`+appended(container["args"], `"--seeded-MARK"`)), "", withAPatch...)
	add("variable", inContainer(name, `"env":[{"name":"SEEDED_MARK","value":"1"}]`), "", withAPatch...)
	if container["livenessProbe"] != nil {
		add("probe", inContainer(name, `"livenessProbe":{"timeoutSeconds":MARK}`), "", withAPatch...)
	}

	add("set env", "", "set env OBJECT --containers "+name+" SET_MARK=1", bySet)
	add("set resources", "", "set resources OBJECT --containers "+name+" --limits ephemeral-storage=MARKMi", bySet)
	add("set serviceaccount", "", "set serviceaccount OBJECT aMARK", bySet)
	add("restart", "", "rollout restart OBJECT", byRestart)
	if o.ID().Kind == "Deployment" {
		add("replicas", "", "scale OBJECT --replicas MARK", byScale)
	}
	return all
}

func member(o map[string]any, keys ...string) map[string]any {
	for _, key := range keys {
		o, _ = o[key].(map[string]any)
	}
	return o
}

// appended returns the JSON of a list with one more item.
func appended(list any, item string) string {
	items, _ := list.([]any)
	if len(items) == 0 {
		return "[" + item + "]"
	}
	data, _ := json.Marshal(items)
	return strings.TrimSuffix(string(data), "]") + "," + item + "]"
}

// Muster names exactly those of many edits that kOps 1.36 undoes. The test prints how many the model gets right without a dry run.
func TestSeededEditsOfAddonsAreNamedExactlyIfTheyAreLost(t *testing.T) {
	fixture.UseRealKops(t)
	for seed, networking := range []string{"cilium", "calico"} {
		t.Run(networking, func(t *testing.T) {
			s := emptyAccount(t, "prod.k8s.local")
			s.useClients()
			s.realAddons = true
			s.createByKops(map[string]string{"": "spec.clusterAutoscaler.enabled=true"}, "--node-count=1", "--networking="+networking)
			s.applyAddons(os.Getenv("KOPS_BEFORE"))

			edits := s.chooseEdits(rand.New(rand.NewPCG(uint64(seed), 101)), 77)
			for _, e := range edits {
				s.makeEdit(e)
			}
			before := s.editedObjects(edits)

			withDryRuns := s.migrateCommand(4, "--dry-run")
			s.Setenv("KUBECONFIG", s.kube.ReadOnly)
			withModel := s.migrateCommand(4, "--dry-run")
			s.Setenv("KUBECONFIG", s.kube.Admin)
			if !maps.Equal(before, s.editedObjects(edits)) {
				s.Error("the dry run has changed an object")
			}

			s.kops("edit", "cluster", "--set=spec.topology.dns.type=None")
			s.kops("update", "cluster", "--create-kube-config=false", "--ignore-kubelet-version-skew", "--yes")
			s.applyAddons(os.Getenv("KOPS"))
			after := s.editedObjects(edits)

			s.wantExactlyTheLostEdits("dry runs", withDryRuns, edits, before, after)
			s.wantExactlyTheLostEdits("model", withModel, edits, before, after)
		})
	}
}

// chooseEdits returns edits of different fields, in each way in turn as long as there is one.
func (s *setup) chooseEdits(random *rand.Rand, count int) (chosen []seededEdit) {
	channel, err := addons.Parse([]byte(s.editObject("addons/bootstrap-channel.yaml")))
	if err != nil {
		s.Fatal(err)
	}

	var possible []seededEdit
	for _, a := range channel {
		objects, err := addondiff.Parse([]byte(s.editObject("addons/" + a.Manifest)))
		if err != nil {
			s.Fatal(err)
		}
		for _, o := range objects {
			if a.Name != kops.DNSControllerAddon { // whose removal is the purpose of the migration
				possible = append(possible, possibleEdits(o)...)
			}
		}
	}
	random.Shuffle(len(possible), func(i, j int) { possible[i], possible[j] = possible[j], possible[i] })

	for turn := 0; len(chosen) < count && len(possible) > 0; turn++ {
		way := waysOfEditing[turn%len(waysOfEditing)]
		i := slices.IndexFunc(possible, func(e seededEdit) bool { return slices.Contains(e.ways, way) })
		if i < 0 {
			continue
		}

		e := possible[i]
		e.way, e.mark = way, strconv.Itoa(47101+2*len(chosen)) // odd, so that the API server does not shorten an amount
		chosen, possible = append(chosen, e), slices.Delete(possible, i, i+1)
	}
	return chosen
}

func (s *setup) makeEdit(e seededEdit) {
	object := e.object.Kind + "/" + e.object.Name
	patch := strings.ReplaceAll(e.patch, "MARK", e.mark)
	file := filepath.Join(s.dir, "edited.json")
	writeEdited := "patch OBJECT --dry-run=server --output json --patch '" + patch + "' > " + file

	switch e.way {
	case byPatch:
		s.kubectl(object, "patch OBJECT --patch '"+patch+"'")
	case byEdit:
		s.kubectl(object, writeEdited)
		s.typeLine(0, "KUBE_EDITOR='cp "+file+"' kubectl --namespace kube-system edit --output json "+object)
	case byApply:
		s.kubectl(object, writeEdited)
		s.kubectl(object, "apply --filename "+file)
	case byTool:
		s.applyAsATool(e.object, "Terraform-"+e.mark, patch)
	default:
		s.kubectl(object, strings.ReplaceAll(e.command, "MARK", e.mark))
	}
}

// applyAsATool applies some fields on the server's side. kubectl would also take over the fields of an earlier kubectl apply, and remove them.
func (s *setup) applyAsATool(id addondiff.ID, manager, fields string) {
	var partial map[string]any
	if err := json.Unmarshal([]byte(fields), &partial); err != nil {
		s.Fatal(err)
	}
	metadata := map[string]any{"name": id.Name}
	maps.Copy(metadata, member(partial, "metadata"))
	partial["metadata"], partial["kind"], partial["apiVersion"] = metadata, id.Kind, path.Join(id.Group, "v1")
	body, _ := json.Marshal(partial)

	root := "/api/v1"
	if id.Group != "" {
		root = "/apis/" + id.Group + "/v1"
	}
	request := s.kube.Client.CoreV1().RESTClient().Patch(types.ApplyPatchType).AbsPath(root)
	request.NamespaceIfScoped(id.Namespace, id.Kind != "ClusterRole").Resource(strings.ToLower(id.Kind) + "s").Name(id.Name)
	if err := request.Param("fieldManager", manager).Param("force", "true").Body(body).Do(s.Context()).Error(); err != nil {
		s.Fatalf("%s: %v", id, err)
	}
}

// editedObjects returns the JSON of the objects of some edits, without what only tells their history.
func (s *setup) editedObjects(edits []seededEdit) map[addondiff.ID]string {
	var names []string
	for _, e := range edits {
		names = append(names, e.object.Kind+"/"+e.object.Name)
	}
	slices.Sort(names)

	file := filepath.Join(s.dir, "objects.json")
	s.kubectl("", "get --ignore-not-found --output json "+strings.Join(slices.Compact(names), " ")+" > "+file)
	var list struct{ Items []addondiff.Object }
	data, err := os.ReadFile(file)
	if err != nil || json.Unmarshal(data, &list) != nil {
		s.Fatalf("%s cannot be read: %v", file, err)
	}

	objects := map[addondiff.ID]string{}
	for _, o := range list.Items {
		delete(member(o, "metadata", "annotations"), "kubectl.kubernetes.io/last-applied-configuration")
		delete(member(o, "metadata"), "uid")
		text, _ := json.Marshal(o)
		objects[o.ID()] = string(text)
	}
	return objects
}

func (s *setup) wantExactlyTheLostEdits(how, output string, edits []seededEdit, before, after map[addondiff.ID]string) {
	findings := printedFinding.FindAllString(output, -1)
	explained := map[string]bool{}
	made, lost, wrong := map[string]int{}, 0, 0
	for _, e := range edits {
		mark := e.mark
		if e.way == byRestart {
			mark = "restartedAt"
		}
		if !strings.Contains(before[e.object], mark) {
			s.Errorf("%s of %s by %s has no effect", e.field, e.object, e.way)
		}

		isNamed := false
		for _, finding := range findings {
			if strings.Contains(finding, e.mark) && strings.Contains(finding, "MU750") && strings.Contains(finding, e.object.String()) {
				isNamed, explained[finding] = true, true
			}
		}

		made[e.way]++
		isLost := e.way != byRestart && !strings.Contains(after[e.object], mark)
		if isLost {
			lost++
		}
		if isNamed != isLost {
			wrong++
			s.Errorf("with %s: %s of %s by %s (%s): named %t, lost %t", how, e.field, e.object, e.way, e.mark, isNamed, isLost)
		}
	}

	for _, finding := range findings {
		if !explained[finding] {
			s.Errorf("with %s, no edit has caused this finding:\n%s", how, finding)
		}
	}
	if len(made) < len(waysOfEditing) || lost == 0 || lost == len(edits) {
		s.Errorf("the edits are too alike: %v, of which %d are lost", made, lost)
	}
	fmt.Printf("seeded edits | %s | %s | %d edits %v | %d lost | %d wrong\n", s.Name(), how, len(edits), made, lost, wrong)
}
