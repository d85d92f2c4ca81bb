package addondiff

import (
	"fmt"
	"strings"
	"testing"

	"github.com/muster-dev/muster/internal/cluster/addons"
)

// test/cluster makes such edits with kubectl, and has the real kOps undo them.
const deployment = `apiVersion: apps/v1
kind: Deployment
metadata:
  name: dns
  namespace: kube-system
  labels: {addon.kops.k8s.io/name: dns, app.kubernetes.io/managed-by: kops}
  #managers
spec:
  replicas: 2
  template:
    spec:
      containers:
      - {name: dns, image: "dns:1", args: [-a, -b], resources: {requests: {cpu: "0.1"}}}
`

func parse(t *testing.T, manifest string, oldNew ...string) []Object {
	t.Helper()
	objects, err := Parse([]byte(strings.NewReplacer(oldNew...).Replace(manifest)))
	if err != nil {
		t.Fatal(err)
	}
	return objects
}

// managedFields returns those of kOps, and of one more manager, which has written some fields below spec.
func managedFields(manager, fields string) string {
	name, subresource, _ := strings.Cut(manager, "/")
	return fmt.Sprintf(`managedFields: [{manager: kops, fieldsV1: {"f:spec": {%s}}}, {manager: %q, subresource: %q, fieldsV1: {"f:spec": {%s}}}]`,
		inContainer(`"f:name": {}`), name, subresource, fields)
}

func inPod(fields string) string { return `"f:template": {"f:spec": {` + fields + "}}" }

func inContainer(fields string) string {
	return inPod(`"f:containers": {'k:{"name":"dns"}': {` + fields + "}}")
}

func TestOnlyWhatAPersonHasEditedIsLost(t *testing.T) {
	const replicas, pod = `"f:replicas": {}`, "      containers:"
	image, selector := inContainer(`"f:image": {}`), inPod(`"f:nodeName": {}`)
	for name, c := range map[string]struct {
		old, edited, manager, fields string
		isInNextManifest             bool
		want                         string
	}{
		"an image":                    {"dns:1", "dns:2", "kubectl-set", image, false, "containers[dns].image: dns:2 -> dns:1"},
		"by a deployer":               {"dns:1", "dns:2", "argocd-controller", image, false, "containers[dns].image: dns:2 -> dns:1"},
		"the next manifest has it":    {"dns:1", "dns:2", "kubectl-set", image, true, ""},
		"a flag":                      {"-b]", "-c]", "kubectl-edit", inContainer(`"f:args": {}`), false, "containers[dns].args: [-c] -> [-b]"},
		"kubectl scale":               {"replicas: 2", "replicas: 5", "kubectl/scale", replicas, false, "spec.replicas: 5 -> 2"},
		"an autoscaler":               {"replicas: 2", "replicas: 5", "cluster-proportional/scale", replicas, false, ""},
		"a controller":                {"replicas: 2", "replicas: 5", "keda", replicas, false, ""},
		"a field from kubectl edit":   {pod, "      nodeName: a\n" + pod, "kubectl-edit", selector, false, "nodeName: a -> <nil>"},
		"a field from kubectl patch":  {pod, "      nodeName: a\n" + pod, "kubectl-patch", selector, false, ""},
		"a default":                   {pod, "      dnsPolicy: ClusterFirst\n" + pod, "kubectl-edit", inPod(`"f:dnsPolicy": {}`), false, ""},
		"an amount in other spelling": {`"0.1"`, "100m", "kubectl-edit", inContainer(`"f:resources": {"f:requests": {"f:cpu": {}}}`), false, ""},
		"a field that was removed":    {"args: [-a, -b], ", "", "kubectl-edit", image, false, "containers[dns].args: <nil> -> [-a -b]"},
	} {
		live := parse(t, deployment, c.old, c.edited, "#managers", managedFields(c.manager, c.fields))[0]
		a := Addon{Objects: parse(t, deployment), Applied: true, Live: map[ID]Object{live.ID(): live}}
		next := Manifest{Objects: a.Objects}
		if c.isInNextManifest {
			next.Objects = parse(t, deployment, c.old, c.edited)
		}
		var got []string
		for _, e := range a.Lost(next) {
			got = append(got, fmt.Sprintf("%s: %v -> %v", e.Path, e.Today, e.Next))
		}
		if strings.Join(got, "; ") != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestWholeObjectsThatWereDeletedOrCopied(t *testing.T) {
	next := Manifest{Addon: addons.Addon{Name: "dns"}, Objects: parse(t, deployment)}
	next.Prune.Kinds = []addons.PrunedKind{{Group: "apps", Kind: "Deployment"}}
	copied := parse(t, deployment, "  name: dns\n", "  name: copy\n", "#managers", "managedFields: [{manager: kubectl-create}]")[0]
	a := Addon{Addon: next.Addon, Objects: next.Objects, Applied: true, Live: map[ID]Object{copied.ID(): copied}}
	if lost := a.Lost(next); len(lost) != 2 || lost[0].Object.Name != "copy" || !lost[0].WithObject || lost[1].Object.Name != "dns" || lost[1].WithObject {
		t.Errorf("got %+v; want the copy deleted, and the original created again", lost)
	}
	a.Applied, next.Prune.Kinds = false, nil
	if lost := a.Lost(next); len(lost) > 0 {
		t.Errorf("got %+v for an add-on that is not yet applied, and not pruned", lost)
	}
}

func TestAnErrorOfParseQuotesNothing(t *testing.T) {
	for _, manifest := range []string{"data: {key: hunter2", "- hunter2"} {
		if _, err := Parse([]byte(manifest)); err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v", manifest, err)
		}
	}
}
